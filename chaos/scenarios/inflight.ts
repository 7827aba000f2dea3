/**
 * The leader is killed during five hundred cold starts. No report has the creates that were in flight. The
 * next leader must still serve every request, and not start all sandboxes again.
 */
import type { Prng } from '../../src/lib/prng.ts';
import { Extent } from '../extent.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import type { Scenario } from '../scenario.ts';
import { judgeStarts, total, type Burst } from '../verifiers/starts.ts';

const ROUNDS = 4;
const SHORT_ROUNDS = 1;
/** Rounds are repeated if a second election happened in them. */
const SPARE_ROUNDS = 2;
const STARTS = 500;
/** Long enough that none of them has ended at the kill. */
const START_MS = 1_500;
const SERVED_TIMEOUT_MS = 90_000;
const ZERO_TIMEOUT_MS = 90_000;
const LEADER_TIMEOUT_MS = 10_000;
/** How far the burst is when the leader is killed. */
const KILL_AFTER_MS = { least: 5, spread: 200 } as const;

/** Many functions that need one sandbox each, and few with a concurrency limit of one that need many. */
const SHAPES = [
  { functions: STARTS, each: 1, concurrency: 0 },
  { functions: 10, each: STARTS / 10, concurrency: 1 },
] as const;

interface Round extends Burst {
  /** New leaders during the round: one, unless there was a second election. */
  readonly newLeaders: number;
  readonly killAfterMs: number;
  /** Sandboxes that workers had begun to start when the leader was killed. */
  readonly startedAtKill: number;
  readonly servedMs: number;
}

export const inflight: Scenario = {
  name: 'inflight',
  about: '500 cold starts in flight when the leader dies',
  plan: { dataPlanes: 2, workers: 4, driver: 'simulated', startMs: START_MS },

  async play(world) {
    const random = world.random.fork('kills');
    const play = await Play.open(world, { functions: 0, sandboxes: 0, ratePerSecond: 0 });
    const played: Round[] = [];
    const count = world.options.isShort === true ? SHORT_ROUNDS : ROUNDS;
    const extent = new Extent(world.options, { kind: 'times', count }, 'round', () => play.chronicle.now());
    let spare = SPARE_ROUNDS;
    await play.act(async () => {
      for (let round = 1; extent.goesOn(played.length); round++) {
        play.say(extent.tell(played.length));
        const one = await killUnderBurst(play, round, random);
        // On an overloaded machine there may have been a second new leader; no report has the first one's
        // creates in flight either.
        if (one.newLeaders === 1 || spare-- <= 0) played.push(one);
      }
    });
    const rounds = extent.due(played.length);
    const steps = played.map(({ starts, ...row }) => ({
      ...row,
      functions: starts.size,
      demand: row.each * starts.size,
      started: total(starts),
    }));
    return judge(play, {
      faults: rounds,
      leaderChanges: rounds,
      steps,
      verdicts: () => ({ starts: judgeStarts(played) }),
    });
  },
};

async function killUnderBurst(play: Play, round: number, random: Prng): Promise<Round> {
  const { stage, chronicle, cold, ledger } = play;
  const { functions, each, concurrency } =
    SHAPES[(play.world.options.seed + round) % SHAPES.length] ?? SHAPES[0];
  const names = Array.from({ length: functions }, (_, i) => `cold-${round}-${i + 1}`);
  await play.deploy(names, {
    concurrency,
    resources: { cpuMillis: 10, memoryMiB: 1 },
    stableWindowMs: 6_000,
    scaleToZeroGraceMs: 0,
  });
  const killAfterMs = KILL_AFTER_MS.least + random.below(KILL_AFTER_MS.spread);
  const failedBefore = ledger.failed;
  const { id: leader, term } = chronicle.leader;
  const changesBefore = chronicle.leaderChanges;
  const beganMs = chronicle.now();
  let atKill = { startedAtKill: 0, openAtKill: 0 };
  await play.fault('kill', leader, async () => {
    cold.burst(names, each);
    await stage.pause(killAfterMs);
    const gone = stage.kill(leader);
    atKill = { startedAtKill: total(startsOf(play, names)), openAtKill: cold.open };
    const [pid] = await gone;
    await play.untilLeaderAfter(term, LEADER_TIMEOUT_MS);
    await stage.until('a response to every request', SERVED_TIMEOUT_MS, () => cold.open === 0);
    return `pid ${pid} killed with ${atKill.openAtKill} requests waiting, restarted as ${await stage.start(leader)}`;
  });
  const servedMs = Math.round(chronicle.now() - beganMs);
  await play.untilSettled(ZERO_TIMEOUT_MS);
  return {
    round,
    each,
    killAfterMs,
    ...atKill,
    newLeaders: chronicle.leaderChanges - changesBefore,
    starts: startsOf(play, names),
    served: functions * each - (ledger.failed - failedBefore),
    servedMs,
  };
}

/** By the workers' own logs. */
function startsOf({ observer }: Play, names: readonly string[]): Map<string, number> {
  observer.read();
  const records = [...observer.workers.values()];
  const count = (name: string): number =>
    records.reduce((sum, { starts }) => sum + (starts.get(name) ?? 0), 0);
  return new Map(names.map((name) => [name, count(name)]));
}
