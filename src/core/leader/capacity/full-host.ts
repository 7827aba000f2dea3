/**
 * Frees memory on a host that is running short, before the kernel has to kill something. Each host keeps a
 * reserve of memory that ordinary starts may not use, so that running sandboxes can grow. A host is short
 * when they have grown into that reserve, or have mapped more files than the free memory can cache.
 *
 * memory.ts calls `relieveHost` with each heartbeat that measures the host. It stops sandboxes without
 * requests, and then those that stay only for long requests or for callers that are bound to them, if that
 * ends the shortage. Requests may touch few pages of a mapped file, so a lack of cache for those files stops
 * only sandboxes that have long been idle (lingering.ts).
 */
import type { FunctionUid } from '../../../lib/ids.ts';
import { workersOfHost } from '../cluster/roster.ts';
import { isEnding, NO_RESOURCES, sizeMiBOf, type Placed, type Sandbox, type WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { hasRequests } from './idle.ts';
import { makeRoom } from './make-room.ts';

/**
 * A large sandbox is not stopped to restore the reserve if all others on its host together use less than
 * this, and less than it does. It stays as long as the host has any memory left.
 */
const SMALL_MIB = 128;

/**
 * Withdraws sandboxes if the host is short of memory. Memory that is about to be freed counts as free.
 * @param host any worker on that host
 */
export function relieveHost(s: LeaderState, host: WorkerNode): void {
  const { freeMiB = 0, lastMiB = 0, mappedMiB = 0, hasFrozenStart = false } = host.view.readings.room ?? {};
  if (freeMiB >= mappedMiB) return;
  const all = workersOfHost(s, host).flatMap(({ placed }) => [...placed.values()]);
  const exitingMiB = totalMiB(all.filter((one) => isEnding(one) && !hasRequests(s, one.id)));
  const staying = all.filter((one) => !isEnding(one));
  // Stopping a host's only sandbox would free memory for no other.
  if (staying.length <= 1) return;
  const inUseMiB = totalMiB(staying) + mappedMiB;
  const isNearlyAlone = (placed: Placed): boolean =>
    inUseMiB - sizeMiBOf(placed) < Math.min(SMALL_MIB, sizeMiBOf(placed));
  const deploying = new Set(staying.map((one) => deploymentOf(s, one)));
  makeRoom(s, {
    kind: 'host',
    host,
    // Requests may use few of the mapped pages, so their size is a guess.
    request: { resources: NO_RESOURCES, selector: [], isolated: false, sizeMiB: mappedMiB - exitingMiB },
    knownMiB: -exitingMiB,
    leastMiB: -exitingMiB,
    // A revision in use keeps its last sandbox, because its next request would start it again. That sandbox
    // goes only for a start that the worker has frozen for lack of memory.
    has: hasFrozenStart ? 0 : 1,
    isDeploying: (uid) => deploying.has(uid),
    isExempt: (placed) => lastMiB >= 0 && isNearlyAlone(placed),
  });
}

const totalMiB = (sandboxes: readonly Sandbox[]): number =>
  sandboxes.reduce((sum, one) => sum + (one.kind === 'server' ? sizeMiBOf(one) : 0), 0);

/** Returns the function that is being deployed, if the sandbox is its trial or its release command. */
function deploymentOf(s: LeaderState, sandbox: Sandbox): FunctionUid | undefined {
  if (sandbox.kind === 'server') return s.rollouts.trials.get(sandbox.id)?.plan.uid;
  return sandbox.task.kind === 'release' ? sandbox.task.uid : undefined;
}
