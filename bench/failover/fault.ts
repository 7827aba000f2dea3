/** One leader lost: the fault, the new leader, the first cold start, and the restart of the lost replica. */
import { total } from '../../src/hosting/local/metrics.ts';
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { Obstacle, sleep, within } from '../../src/lib/waiting.ts';
import type { BenchCluster } from '../lib/cluster.ts';
import { round } from '../lib/figures.ts';
import type { ColdCall, FailoverLoad } from './load.ts';
import type { Records, TermTimeline } from './records.ts';
import { stagesOf, type Stages } from './stages.ts';

export type FaultKind = 'kill' | 'pause';

export interface FaultRow {
  readonly fault: number;
  /** Since the run began. */
  readonly atMs: number;
  readonly leader: string;
  readonly successor: string;
  readonly term: number;
  /** The source of the hint that the leader is gone; `timeout`: there was none. */
  readonly cause: string;
  /** PreVote rounds of the winner. */
  readonly campaigns: number;
  /** Terms without a leader between the old leader's and the new one's. */
  readonly termsWithoutLeader: number;
  readonly newLeaderMs: number;
  readonly firstColdStartMs: number;
  /**
   * Until each data plane had served a cold start; missing if one of them served none before the lost replica
   * was back.
   */
  readonly coldEverywhereMs: number | undefined;
  /** Requests that ended before the lost replica was back. */
  readonly slowestWarmMs: number;
  /** Longest pause of the load generator in this time. */
  readonly generatorLateMs: number;
  /** Until the lost replica has a vote and the leader's state again. */
  readonly backMs: number;
  readonly stages: Stages;
}

export interface FaultWorld {
  readonly cluster: BenchCluster;
  readonly records: Records;
  readonly load: FailoverLoad;
  readonly random: Prng;
  readonly kind: FaultKind;
  readonly beganMs: number;
}

/**
 * A killed replica stays down this long after the first cold start, as under a supervisor that waits a
 * little.
 */
const DOWN_MS = 250;
/** A stopped replica stays stopped for several more election timeouts. */
const ASLEEP_MS = 1_500;
/** A hint counts only after the leader's messages have come over a connection for a second. */
const TRUSTED_MS = 1_500;
const SPREAD_MS = 1_000;
const CALM_TRIES = 10;
const LIMIT_MS = 30_000;

export async function loseLeader(world: FaultWorld, fault: number): Promise<FaultRow> {
  const { cluster, records, load, kind } = world;
  const before = await untilCalm(world);
  const pid = cluster.runningPid(before.replica);
  load.take();
  const faultMs = systemClock.now();
  process.kill(pid, kind === 'kill' ? 'SIGKILL' : 'SIGSTOP');
  const cold = await within(systemClock, LIMIT_MS, load.firstColdAfter(faultMs));
  if (cold === undefined) throw new BatonError('timeout', `a cold start: timed out after ${LIMIT_MS} ms`);
  const leading = await cluster.until('a new leader in the logs', LIMIT_MS, () => {
    records.read();
    return records.leadingAbove(before.term);
  });
  await bringBack(world, before.replica, pid);
  const backMs = systemClock.now() - faultMs;
  records.read();
  // The stages of the first cold start are missing if its sandbox was withdrawn before a data plane knew it.
  const after = records.timeline(leading.term) ?? leading;
  const { calls, slowestWarmMs, generatorLateMs } = load.take();
  const ownStart = calls.find(({ sandbox }) => sandbox !== '' && sandbox === after.sandbox);
  return {
    fault,
    atMs: round(faultMs - world.beganMs),
    leader: before.replica,
    successor: after.replica,
    term: after.term,
    cause: after.cause,
    campaigns: after.campaigns,
    termsWithoutLeader: after.term - before.term - 1,
    newLeaderMs: round((after.atMs['no-op'] ?? Number.NaN) - faultMs),
    firstColdStartMs: round(cold.firstByteMs - faultMs),
    coldEverywhereMs: coldEverywhere(cluster.dataPlanes.length, calls, faultMs),
    slowestWarmMs: round(slowestWarmMs),
    generatorLateMs: round(generatorLateMs),
    backMs: round(backMs),
    stages: stagesOf(faultMs, after, ownStart && hearingOf(world, ownStart, after)),
  };
}

/**
 * From the fault to the first byte of a cold start that was sent after it, through the data plane where that
 * took longest.
 */
export function coldEverywhere(
  dataPlanes: number,
  calls: readonly Pick<ColdCall, 'dataPlane' | 'sentMs' | 'firstByteMs'>[],
  faultMs: number,
): number | undefined {
  const firstMs = Array.from({ length: dataPlanes }, () => Infinity);
  for (const { dataPlane, sentMs, firstByteMs } of calls)
    if (sentMs > faultMs && firstByteMs > 0)
      firstMs[dataPlane] = Math.min(firstMs[dataPlane] ?? Infinity, firstByteMs - faultMs);
  const lastMs = Math.max(...firstMs);
  return Number.isFinite(lastMs) ? round(lastMs) : undefined;
}

function hearingOf(
  { cluster, records }: FaultWorld,
  call: ColdCall,
  { term, sandbox }: TermTimeline,
): { heardMs: number; sandboxMs: number | undefined; firstByteMs: number; sentMs: number } {
  const heard = records.heard(cluster.dataPlanes[call.dataPlane]?.id ?? '', term);
  return {
    heardMs: heard?.heardMs ?? Number.NaN,
    sandboxMs: heard?.sandbox === sandbox ? heard.sandboxMs : undefined,
    firstByteMs: call.firstByteMs,
    sentMs: call.sentMs,
  };
}

/**
 * All replicas follow one leader with a vote and its state, reconstruction has ended, and some time has
 * passed under it.
 */
async function untilCalm(world: FaultWorld): Promise<TermTimeline> {
  const { records, random } = world;
  for (let tries = 0; tries < CALM_TRIES; tries++) {
    const leader = await untilFollowed(world);
    await sleep(systemClock, TRUSTED_MS + random.float() * SPREAD_MS);
    records.read();
    if (records.leadingAbove(leader.term) === undefined) return leader;
  }
  throw new BatonError('timeout', `no leader was stable for ${TRUSTED_MS} ms in ${CALM_TRIES} attempts`);
}

function untilFollowed({ cluster, records }: FaultWorld): Promise<TermTimeline> {
  return cluster.until('all replicas follow one leader', LIMIT_MS, async () => {
    records.read();
    const leading = records.leadingAbove(0);
    const views = await cluster.statuses();
    const isCalm = views.every((view) => view?.voter === true && view.leader === leading?.replica);
    if (!isCalm || leading === undefined) return undefined;
    return total(await cluster.metrics(leading.replica), 'baton_reconciled') === 1 && leading;
  });
}

async function bringBack({ cluster, records, kind }: FaultWorld, id: string, pid: number): Promise<void> {
  if (kind === 'kill') {
    await sleep(systemClock, DOWN_MS);
    if (cluster.pid(id) !== undefined)
      throw new BatonError('internal', `${id} (pid ${pid}) survived its kill`);
    cluster.launch(id);
  } else {
    await sleep(systemClock, ASLEEP_MS);
    process.kill(pid, 'SIGCONT');
  }
  await cluster.until(`${id} is back`, LIMIT_MS, async () => {
    // Whichever replica leads now: a false election is counted and does not end the run.
    records.read();
    const leading = records.leadingAbove(0)?.replica ?? '';
    const [view, leader] = [await cluster.status(id), await cluster.status(leading)];
    const hasVote = view?.voter === true && view.leader === leading;
    if (hasVote && view.appliedIndex >= (leader?.appliedIndex ?? Infinity)) return true;
    return new Obstacle(`it reports ${JSON.stringify(view)}, ${leading} reports ${JSON.stringify(leader)}`);
  });
  records.read();
}
