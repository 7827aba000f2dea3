/**
 * Two clients deploy one function at once, each with a release command, and the leader is killed in every
 * round. At last a worker is killed during a command. No command may run twice or beside another, and each
 * acknowledged deployment must have run its own.
 *
 * It makes 30 deployments. The clients give up attempts, and repeat them.
 *
 *   once, apart  no command began twice, or beside another
 *   ran          the command of each acknowledged deployment has finished
 *   unknown      the command on the killed worker is reported as unknown, and deployments are refused until
 *                that worker is back
 *
 * The check `res` ignores the workers' ports.
 */
import { explain, isBatonError } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { pick } from '../draw.ts';
import { Extent } from '../extent.ts';
import { killLeader } from '../faults/outages.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import type { Scenario } from '../scenario.ts';
import { diedWithSandbox } from '../verifiers/excuses.ts';
import { judgeReleases } from '../verifiers/releases.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { MIGRATED, ReleaseClient } from '../workloads/releases.ts';

const ROUNDS = 15;
const SHORT_ROUNDS = 2;
const WAIT_MS = 60_000;

export const releases: Scenario = {
  name: 'releases',
  about: 'deployments with release commands, through leader kills, retries and the loss of a worker',
  // The commands write to a file of the host.
  plan: { dataPlanes: 1, workers: 2, isolation: 'none' },

  async play(world) {
    const random = world.random.fork('releases');
    const play = await Play.open(world, { functions: 1, sandboxes: 2, ratePerSecond: 20 });
    const { stage, chronicle } = play;
    const client = new ReleaseClient(stage, world.random.fork('attempts'));
    const count = world.options.isShort === true ? SHORT_ROUNDS : ROUNDS;
    const extent = new Extent(world.options, { kind: 'times', count }, 'round', () => chronicle.now());
    let rounds = 0;
    let unknown = verdict(['no worker was killed'], '');
    await play.act(async () => {
      for (; extent.goesOn(rounds); rounds++) {
        play.say(extent.tell(rounds));
        await deployTwice(play, client, random, 2 * rounds + 1);
      }
      play.say('a worker is killed during a release command');
      unknown = await loseWorker(play, client, 2 * rounds + 1);
      await stage.api.deleteFunction(MIGRATED);
    });
    return judge(play, {
      faults: extent.due(rounds) + 1,
      leaderChanges: extent.due(rounds),
      verdicts: () => ({ ...judgeReleases(client.journal(), client.acknowledged), unknown }),
      figures: { deployments: client.acknowledged.length, retries: client.retries },
      // Without jails each sandbox has a port, and those of the killed worker have moved to the other.
      unbounded: (id) => (stage.ids('worker').includes(id) ? ['ports'] : []),
      isExcused: (failure) => diedWithSandbox(chronicle.faults, failure),
    });
  },
};

/** The kill comes while a sandbox is placed and claimed, while the first command runs, or as it ends. */
async function deployTwice(play: Play, client: ReleaseClient, random: Prng, first: number): Promise<void> {
  const { stage } = play;
  const moment = pick(random, ['claim', 'begin', 'end']);
  const before = client.journal().length;
  const kill = async (): Promise<void> => {
    if (moment !== 'claim')
      await stage.until(`the ${moment} of a command`, WAIT_MS, () =>
        client.journal().some(({ event }, at) => at >= before && event === moment),
      );
    await stage.pause(random.below(40));
    await killLeader(play, random);
  };
  // No command starts before the leader has reconstructed its state, and this call waits for that too.
  await stage.api.call('listRuns', { function: MIGRATED });
  const results = await Promise.allSettled([
    client.deploy({ number: first, ticks: 1 + random.below(4), isWatched: false }),
    client.deploy({ number: first + 1, ticks: 1 + random.below(4), isWatched: true }),
    kill(),
  ]);
  for (const result of results)
    if (result.status === 'rejected' && !isOvertaken(result.reason)) throw result.reason;
}

/** Of two deployments at once, the one that began first may be refused. */
const isOvertaken = (error: unknown): boolean =>
  isBatonError(error, 'conflict') && error.fields['overtakenBy'] !== undefined;

/** Without jails, the command outlives its worker until that starts again. */
async function loseWorker(play: Play, client: ReleaseClient, number: number): Promise<Verdict> {
  const { stage } = play;
  const answerTo = (later: number, ticks: number): Promise<string> =>
    client
      .deploy({ number: number + later, ticks, isWatched: false, isPatient: true })
      .then(() => 'acknowledged', explain);
  const lost = answerTo(0, 6_000);
  const { worker } = await stage.until('the command runs', WAIT_MS, async () => {
    const { rows } = await stage.api.call('listRuns', { function: MIGRATED });
    const hasBegun = client.journal().some(({ deployment }) => deployment === number);
    return hasBegun && rows.find(({ state }) => state === 'running');
  });
  const wrong: string[] = [];
  const demand = (when: string, answer: string, expected: RegExp): void => {
    if (!expected.test(answer)) wrong.push(`the deployment ${when}: ${answer}`);
  };
  await play.fault('worker-kill', worker, async () => {
    const [pid] = await stage.kill(worker);
    demand('whose worker was killed', await lost, /outcome of the release command .* is unknown/);
    demand('while the worker was down', await answerTo(1, 1), /may still be running/);
    return `pid ${pid} killed, restarted as ${await stage.start(worker)}`;
  });
  await stage.untilServing();
  demand('after its return', await answerTo(2, 5), /^acknowledged$/);
  return verdict(
    wrong,
    'a lost command is reported as unknown, and blocks the next until its worker is back',
  );
}
