/**
 * The leader is killed. Cold calls continue, each to a function without a sandbox, and the other replicas are
 * polled for the leader and its state. All times are of the machine's monotonic clock; those of this process
 * are late by one poll at most.
 */
import { systemClock } from '../../src/os/clock.ts';
import { assert } from '../../src/lib/assert.ts';
import { Obstacle, sleep, until } from '../../src/lib/waiting.ts';
import type { Distribution } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { CpuMeter } from '../lib/machine.ts';
import { ColdCalls, placementStages, type PlacementStages } from './cold-calls.ts';
import type { Busy, Fleet } from './fleet.ts';
import { readMetrics, total } from '../../src/hosting/local/metrics.ts';
import { LongestWaits } from './waits.ts';

export interface FailoverFigures {
  /** Kill to a replica whose no-op is applied. */
  readonly newLeaderMs: number;
  /** From there to all sandboxes, confirmed by their workers under the new term. */
  readonly reconstructMs: number;
  /** CPU of each process from the kill until then: on a saturated machine it explains the times. */
  readonly reconstructCpuMs: Readonly<Record<Busy, number>>;
  /** From there to the first answer of a function that had no sandbox. */
  readonly firstPlacementMs: number;
  readonly firstPlacementStages: PlacementStages;
  /**
   * The longest that each kept a small request waiting, from the kill until half a second after the win;
   * `bench`: that its own loop stood still.
   */
  readonly longestWaitMs: Readonly<Record<'leader' | 'dataPlane' | 'bench', number>>;
  /** From there to the end of reconstruction. */
  readonly closedMs: number;
  /** Cold starts from the win to that close. */
  readonly coldMs: Distribution;
  readonly wrongKills: number;
  readonly wrongWithdrawals: number;
  readonly extraElections: number;
  readonly coldCalls: number;
  readonly coldFailures: number;
}

const IS_LEADER = 'baton_raft_is_leader';
const REPORTED = 'baton_reconstruction_reported_workers';
const POLL_MS = 5;
/** Polling costs the leader time: it is rare while much is missing, and frequent near the end. */
const COUNT_LEAST_MS = 25;
const countEveryMs = (missing: number): number => COUNT_LEAST_MS + 725 * missing;
const WATCHED_MS = 500;
const WARM_UP_MS = 2_000;
const LIMIT_MS = 60_000;
/** Wait after the close, in which a sweep would show. */
const AFTERMATH_MS = 3_000;
const LOSSES = ['sandbox-gone', 'swept', 'withdrawn', 'worker-dead'];

export async function killLeader(fleet: Fleet, bench: Bench): Promise<FailoverFigures> {
  const called = await warmUp(fleet);
  const before = await fleet.cluster.untilLeader();
  const withdrawnBefore = total(await fleet.dataPlaneMetrics(), 'baton_data_plane_withdrawals_total');
  const pid = fleet.cluster.runningPid(before.id);
  const survivors = fleet.cluster.view.replicas.filter(({ id }) => id !== before.id);
  // From the kill, because a busy winner is seen late.
  const meters = new Map(survivors.map(({ http }) => [http, new CpuMeter(fleet.pidsUnder(http))]));
  const killedMs = systemClock.now();
  process.kill(pid, 'SIGKILL');
  const cold = new ColdCalls(fleet, called);
  bench.atEnd(() => cold.stop());
  const https = survivors.map(({ http }) => http);
  const waits = new LongestWaits([fleet.dataPlaneUrl, ...https]);
  bench.atEnd(() => Promise.resolve(waits.stop()));
  const winner = await untilMetrics(fleet, https, { [IS_LEADER]: 1 });
  const wonMs = systemClock.now();
  bench.say(`new leader ${Math.round(wonMs - killedMs)} ms after the kill`);
  setTimeout(() => waits.stop(), WATCHED_MS).unref();
  // If the winner is deposed, that is reported, and the next leader is measured.
  const beginningWith = (first: string): string[] => [first, ...https.filter((http) => http !== first)];
  const wanted = { [REPORTED]: fleet.size.workers, baton_sandboxes_ready: fleet.size.sandboxes };
  const holder = await untilMetrics(fleet, beginningWith(winner), wanted, countEveryMs);
  const heldMs = systemClock.now();
  const reconstructCpuMs = meters.get(holder)?.total();
  assert(reconstructCpuMs !== undefined, 'a survivor leads');
  bench.say(`recovered all sandboxes ${Math.round(heldMs - wonMs)} ms after it won`);
  await untilMetrics(fleet, beginningWith(holder), { baton_reconciled: 1 }, () => COUNT_LEAST_MS);
  const closedMs = systemClock.now();
  await sleep(systemClock, AFTERMATH_MS);
  await cold.stop();
  const after = await fleet.cluster.untilLeader();
  const first = cold.firstAnswerAfter(wonMs);
  const stages = placementStages(fleet, before.term, wonMs, first);
  return {
    newLeaderMs: Math.round(wonMs - killedMs),
    reconstructMs: Math.round(heldMs - wonMs),
    reconstructCpuMs,
    firstPlacementMs: Math.round(first.answeredMs - wonMs),
    firstPlacementStages: stages,
    longestWaitMs: {
      leader: waits.of(winner),
      dataPlane: waits.of(fleet.dataPlaneUrl),
      bench: waits.ownMs,
    },
    closedMs: Math.round(closedMs - wonMs),
    coldMs: cold.between(wonMs - (stages.seen ?? 0), closedMs),
    wrongKills: await countLosses(fleet),
    wrongWithdrawals:
      total(await fleet.dataPlaneMetrics(), 'baton_data_plane_withdrawals_total') - withdrawnBefore,
    extraElections: after.term - before.term - 1,
    coldCalls: cold.answered + cold.failed,
    coldFailures: cold.failed,
  };
}

/**
 * Otherwise the data plane would serve its very first request in the failover.
 * @returns the number of calls
 */
async function warmUp(fleet: Fleet): Promise<number> {
  const calls = new ColdCalls(fleet, 0);
  await sleep(systemClock, WARM_UP_MS);
  await calls.stop();
  return calls.answered + calls.failed;
}

/** From the counters, because the list of events keeps fewer than there are workers. */
async function countLosses(fleet: Fleet): Promise<number> {
  const metrics = await fleet.cluster.until("the leader's metrics", LIMIT_MS, () => fleet.leaderMetrics());
  return LOSSES.reduce((sum, kind) => sum + total(metrics, `baton_leader_events_total{kind="${kind}"}`), 0);
}

/**
 * Resolves with the address of the replica whose metrics have reached these values; the first leads, while it
 * does. `everyMs` of the share that is missing.
 */
function untilMetrics(
  fleet: Fleet,
  replicas: readonly string[],
  wanted: Readonly<Record<string, number>>,
  everyMs: (missing: number) => number = () => POLL_MS,
): Promise<string> {
  let [looked = '', share] = [replicas[0], 0];
  const attempt = async (): Promise<string | Obstacle> => {
    const metrics = await readMetrics(looked, undefined, fleet.cluster.config.tokens.api);
    share = Math.min(...Object.entries(wanted).map(([name, least]) => total(metrics, name) / least));
    if (share >= 1) return looked;
    if (total(metrics, IS_LEADER) !== 1)
      looked = replicas[(replicas.indexOf(looked) + 1) % replicas.length] ?? '';
    return new Obstacle(`it stays at ${Math.floor(100 * share)} %`);
  };
  return until(systemClock, attempt, {
    what: Object.keys(wanted).join(' and '),
    everyMs: () => everyMs(1 - share),
    timeoutMs: LIMIT_MS,
  });
}
