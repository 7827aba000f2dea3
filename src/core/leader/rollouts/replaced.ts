/**
 * Decides when a revision without traffic may start a sandbox. Its autoscaler would start one for any past
 * load, or for a long request that a stopping sandbox still has. But the user has replaced that code, perhaps
 * because it does harm. Scaling asks here, and nothing here changes the state.
 *
 *   RPL1  A stand-in, which serves while its successor has not started (sandboxes/stalled.ts), scales as if
 *         it had
 *        the traffic.
 *   RPL2  Any other starts a sandbox only for present requests to its own address or tag.
 *   RPL3  After a rollback or a change of traffic has succeeded, the replaced revision may still get requests
 *        until the chosen one is ready. Those start no sandbox, not even a replacement.
 */
import { areSameRoutes } from '../../metadata/settled-routes.ts';
import { isInUse, isSettled } from '../../model/function.ts';
import { isHandingOver, isPublished, isStandIn } from '../sandboxes/stalled.ts';
import type { RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { follows } from './rollout.ts';

/**
 * When a revision has lost its last endpoint, data planes pass its queued requests to the newest routes, and
 * report that within this time.
 */
const REROUTE_MS = 1_000;

/** Whether a choice of other revisions has succeeded, and those have not served yet (RPL3). */
export function isRuledOut({ percent, record, revision }: RevisionNode): boolean {
  if (percent > 0 || record.settled === undefined || isSettled(record)) return false;
  return areSameRoutes(record.settled.routes, record.routes) && !isInUse(record, revision);
}

/** Whether requests wait for the revision's own address, and not because of earlier routes. */
function isCalledDirectly(s: LeaderState, { id, record, queuedSinceMs = s.nowMs }: RevisionNode): boolean {
  if (s.nowMs - queuedSinceMs < REROUTE_MS) return false;
  // While another revision serves, data planes may keep its routes for good.
  if (s.revisions.touchedOf(record).some((node) => isPublished(s, node))) return true;
  return s
    .liveDataPlanes()
    .some((one) => follows(one, record.uid, record.specIndex) && (one.loads.get(id)?.queued ?? 0) > 0);
}

/**
 * Returns the highest scale to which the revision may grow.
 * @param have its ready and starting sandboxes
 */
export function replacedCeiling(s: LeaderState, node: RevisionNode, have: number): number {
  if (node.percent > 0) return Infinity;
  const { record, revision, queuedSinceMs, load } = node;
  const isQueued = queuedSinceMs !== undefined;
  if (isStandIn(s, node)) return have > 0 || isQueued ? Infinity : node.rolloutFloor;
  if (isRuledOut(node)) return Math.max(have, Number(isCalledDirectly(s, node)));
  if (have === 0) return isQueued ? Infinity : 0;
  return load > 0 && (isInUse(record, revision) || !isHandingOver(s, record)) ? Infinity : have;
}
