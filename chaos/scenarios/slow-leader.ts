/**
 * Replicas with a tenth of a core and large tables: each handover and each kill gives one new leader,
 * whatever work its term brings.
 *
 * It stores 10,000 functions, 100,000 results, 1,000 certificates and a full audit list. It then limits the
 * replicas, transfers leadership ten times and kills the leader five times, under warm requests. A client
 * reads the large tables in each term.
 *
 *   faults    each fault gave exactly one new leader
 *   tables    the last leader has counted all results, and lists all other rows
 *   limited   the kernel throttled every replica
 *   watchdog  no process is restarted as hung
 *
 * `longestGapMs` in the JSON is the longest gap between a leader's heartbeats. The limit stops all threads of
 * a replica for 90 ms of every 100, so it delays keep-alives too. The check `res` ignores memory. The
 * scenario needs root, and the CPU controller of cgroup v1 or v2.
 */
import { watchedMembers } from '../../src/hosting/local/watched.ts';
import { killHungProcesses } from '../../src/hosting/watchdog/watchdog.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import { pick } from '../draw.ts';
import { Extent } from '../extent.ts';
import { CpuLimit } from '../faults/cpu-limit.ts';
import { transferLeaderTo } from '../faults/outages.ts';
import { HeartbeatWatch } from '../heartbeat-watch.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import type { Scenario, ScenarioResult, ScenarioWorld } from '../scenario.ts';
import { judgePromptness } from '../verifiers/promptness.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { judgeWatchdog } from '../verifiers/watchdog.ts';
import { WithdrawalWatch } from '../withdrawal-watch.ts';
import { fillTables, FULL, readTables, untilCounted, type TableSizes } from '../workloads/tables.ts';

const CORE_SHARE = 0.1;
/** Every third is a kill. */
const STRIKES = 15;
const SHORT_STRIKES = 3;
/** A term lasts until its leader has reconstructed its state and has begun to count the results. */
const TERM_MS = 6_000;
/** The default of `raft.electionTimeoutMs`. */
const ELECTION_TIMEOUT_MS = 500;
const TIMEOUT_MS = 180_000;

interface Siege {
  readonly play: Play;
  readonly heartbeats: HeartbeatWatch;
  readonly limits: ReadonlyMap<string, CpuLimit>;
}

interface Term {
  readonly leader: string;
  readonly term: number;
  readonly longestGapMs: number;
  readonly sizes: TableSizes;
}

export const slowLeader: Scenario = {
  name: 'slow-leader',
  about: 'handovers and kills of leaders that have a tenth of a core and large tables',
  plan: { dataPlanes: 2, workers: 2, driver: 'simulated', startMs: 30 },
  prepare: async () => new CpuLimit('trial', CORE_SHARE).remove(),
  async play(world) {
    const play = await Play.open(world, { functions: 4, sandboxes: 2, ratePerSecond: 100 });
    const limits = new Map<string, CpuLimit>();
    let heartbeats: HeartbeatWatch | undefined;
    try {
      await fillTables(play);
      heartbeats = await HeartbeatWatch.open(world.stage, play.chronicle);
      for (const id of world.stage.ids('replica')) limits.set(id, new CpuLimit(id, CORE_SHARE));
      return await besiege({ play, heartbeats, limits }, limits);
    } finally {
      for (const limit of limits.values()) limit.remove();
      await heartbeats?.close();
      await play.stop();
    }
  },
};

function extentOf({ options }: ScenarioWorld, play: Play): Extent {
  const count = options.isShort === true ? SHORT_STRIKES : STRIKES;
  return new Extent(options, { kind: 'times', count }, 'strike', () => play.chronicle.now());
}

async function besiege(siege: Siege, limits: Map<string, CpuLimit>): Promise<ScenarioResult> {
  const { play } = siege;
  const { stage, world, chronicle } = play;
  const withdrawals = new WithdrawalWatch(play);
  const extent = extentOf(world, play);
  const changesBefore = play.leaderChanges;
  const terms: Term[] = [];
  const restarted: string[] = [];
  const watching = new AbortController();
  void killHungProcesses(
    () => watchedMembers(stage.directory, stage.config),
    (id) => restarted.push(id),
    AbortSignal.any([stage.signal, watching.signal]),
  );
  for (const [id, limit] of limits) limit.add(stage.runningPid(id));
  await play.act(async () => {
    for (let n = 0; extent.goesOn(n); n++) {
      play.say(extent.tell(n));
      const followers = stage.ids('replica').filter((id) => id !== chronicle.leader.id);
      await (n % 3 === 2 ? kill(siege) : transferLeaderTo(play, pick(world.random, followers)));
      terms.push(await serveTerm(siege, !extent.goesOn(n + 1)));
    }
  });
  watching.abort();
  const changes = play.leaderChanges - changesBefore;
  const throttled = [...limits].map(([id, limit]) => [id, limit.throttledPeriods] as const);
  for (const limit of limits.values()) limit.remove();
  limits.clear();
  await withdrawals.stop();
  const strikes = extent.due(terms.length);
  const longestGapMs = Math.max(0, ...terms.map((term) => term.longestGapMs));
  const result = await judge(play, {
    faults: strikes,
    leaderChanges: changesBefore + strikes,
    mostLeaderChanges: changesBefore + strikes,
    steps: terms,
    figures: { longestGapMs, throttledPeriods: Object.fromEntries(throttled) },
    // The baseline is from before the tables were filled.
    unbounded: () => ['rssMiB'],
    verdicts: () => ({
      tables: judgeTables(terms.at(-1)?.sizes),
      limited: verdict(
        throttled.flatMap(([id, periods]) => (periods > 0 ? [] : [`${id} never reached its CPU limit`])),
        'every replica reached its CPU limit',
      ),
      watchdog: judgeWatchdog(restarted),
      withdrawals: withdrawals.verdict(),
      prompt: judgePromptness(play.warm.latencies),
    }),
  });
  const gap = `the longest gap between heartbeats was ${longestGapMs} ms (election timeout: ${ELECTION_TIMEOUT_MS} ms)`;
  return { ...result, summary: [...result.summary, `${changes} new leaders; ${gap}`] };
}

/** The replica restarts under its limit. */
async function kill({ play, heartbeats, limits }: Siege): Promise<void> {
  const { stage, chronicle } = play;
  const { id, term } = chronicle.leader;
  await heartbeats.ignore(id);
  await play.fault('leader-kill', id, async () => {
    const [pid] = await stage.kill(id);
    const next = await play.untilLeaderAfter(term, TIMEOUT_MS);
    heartbeats.listen(id);
    stage.launch(id);
    limits.get(id)?.add(stage.runningPid(id));
    return `pid ${pid} killed, ${next.id} leads term ${next.term}`;
  });
}

/** Reads all tables from the new leader, and waits until any replica can succeed it. */
async function serveTerm({ play, heartbeats }: Siege, isLast: boolean): Promise<Term> {
  const { stage, chronicle } = play;
  const { id, term, fromMs } = chronicle.leader;
  if (isLast) await untilCounted(stage);
  const sizes = await readTables(stage, id);
  await stage.pause(fromMs + TERM_MS - chronicle.now());
  const { commitIndex } = await stage.untilWhole(TIMEOUT_MS);
  await stage.until('every replica has caught up', TIMEOUT_MS, async () => {
    if ((await stage.statuses()).every((status) => (status?.appliedIndex ?? 0) >= commitIndex)) return true;
    await stage.pause(500);
    return new Obstacle(`not all have applied entry ${commitIndex}`);
  });
  return { leader: id, term, longestGapMs: heartbeats.longestGapMs(id, fromMs, chronicle.now()), sizes };
}

function judgeTables(sizes: TableSizes | undefined): Verdict {
  const keys = Object.keys(FULL) as (keyof TableSizes)[];
  const small = keys.filter((key) => (sizes?.[key] ?? 0) < FULL[key]);
  return verdict(
    small.map((key) => `the last leader shows ${sizes?.[key] ?? 0} of ${FULL[key]} ${key}`),
    `the last leader shows ${keys.map((key) => `${sizes?.[key]} ${key}`).join(', ')}`,
  );
}
