/** The leader's one thread is held for a second: it must lose leadership, and another replica must lead. */
import { systemClock } from '../../src/os/clock.ts';
import type { Replica } from '../../src/api/client/client.ts';
import { holdsWithin, until } from '../../src/lib/waiting.ts';
import type { BenchCluster } from '../lib/cluster.ts';
import { round } from '../lib/figures.ts';
import type { ReplicaProcesses } from '../replica/processes.ts';

export interface Blocked {
  readonly blockedMs: number;
  /** From the beginning of the block until another replica leads in a later term. */
  readonly newLeaderMs: number;
  readonly lostLeadership: boolean;
}

const BLOCK_MS = 1_000;
const GIVE_UP_MS = 10_000;
const LOOK_EVERY_MS = 5;

/** Within this time leadership must have moved. */
export const LOSE_WITHIN_MS = 2_000;

export async function blockLeader(cluster: BenchCluster, processes: ReplicaProcesses): Promise<Blocked> {
  const before = await cluster.untilStable();
  const beganMs = performance.now();
  const [blockedMs, after] = await Promise.all([
    processes.block(before.id, BLOCK_MS),
    untilAnotherLeads(cluster, before, beganMs),
  ]);
  return {
    blockedMs: round(blockedMs),
    newLeaderMs: round(after.ms),
    lostLeadership: after.ms <= LOSE_WITHIN_MS && (await untilItFollows(cluster, before, beganMs)),
  };
}

async function untilAnotherLeads(
  cluster: BenchCluster,
  before: Replica,
  beganMs: number,
): Promise<{ ms: number }> {
  // The blocked one cannot answer: only the others are asked.
  const others = cluster.ids('replica').filter((id) => id !== before.id);
  const hasMoved = async (): Promise<boolean> => ((await cluster.leader(others))?.term ?? 0) > before.term;
  const what = `a successor of the blocked ${before.id}`;
  await until(systemClock, hasMoved, { what, everyMs: LOOK_EVERY_MS, timeoutMs: GIVE_UP_MS });
  return { ms: performance.now() - beganMs };
}

/** After the block it must step down. */
function untilItFollows(cluster: BenchCluster, before: Replica, beganMs: number): Promise<boolean> {
  const follows = async (): Promise<boolean> =>
    ((await cluster.status(before.id))?.role ?? 'leader') !== 'leader';
  const timeoutMs = beganMs + BLOCK_MS + LOSE_WITHIN_MS - performance.now();
  return holdsWithin(systemClock, follows, { timeoutMs, everyMs: LOOK_EVERY_MS });
}
