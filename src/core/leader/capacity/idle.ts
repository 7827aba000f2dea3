/**
 * Decides how many idle sandboxes a revision can give up when something else needs their room. candidates.ts
 * and ranks.ts call `evictableOf` for that number, and `idleSinceMs` for the order. The revision that loses a
 * sandbox is the giver, and the one that gets the room is the taker.
 *
 * Data planes report load by revision, and not by sandbox. So "idle" means that the revision has more ready
 * sandboxes than its requests need. The rules below are all those for idle victims; some are applied in the
 * file that they name.
 *
 *   ID1  A revision keeps its minimum, and a sandbox for each request that it has. During a rollout it keeps
 *        all, unless that rollout is stalled (sandboxes/stalled.ts) or itself waits for room. Without that
 *        exception, a full worker whose functions were all deployed again would never change.
 *   ID2  The sandboxes that have been idle longest go first, and only if the taker then fits on their worker
 *        or in their quota (victims.ts).
 *   ID3  A giver forgets its past load, because its average would start the sandbox again (make-room.ts).
 *   ID4  A sandbox that was used lately goes only after the request has waited for 250 ms (seek-room.ts).
 *        Otherwise functions in light use would evict each other at every request.
 *   ID5  A taker that has sandboxes takes none that the giver would soon take back. For asynchronous calls,
 *        it takes none that was used lately. A giver in use keeps its last one. A giver for which busy
 *        sandboxes were stopped in the last minute keeps as many as the taker has.
 *   ID6  The first sandbox of a rollout may take idle ones without a waiting request, because its requests
 *        still go to the previous revision. So may the sandboxes of a minimum (seek-room.ts).
 *   ID7  Idle sandboxes also stop when their host is short of memory (full-host.ts). The last one of a
 *        revision in use stays, because its next request would start it again.
 *   ID8  Any other start takes only the idle sandboxes that the default grace period alone keeps
 *        (lingering.ts). These go even during a rollout.
 */
import type { SandboxId } from '../../../lib/ids.ts';
import { capacityOf } from '../../autoscaler/kpa.ts';
import type { Placed, RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { isLingering } from './lingering.ts';
import { isHandingOver, isStalled, floorWhileStalled } from '../sandboxes/stalled.ts';
import { isStuckBehind } from './successors.ts';

/**
 * A revision counts as in use for this long after its last load (ID4). Data planes round small loads, and
 * report them only every few seconds.
 */
export const LATELY_MS = 6_000;
/** For this long after busy sandboxes were stopped for a revision, it keeps its share (ID5). */
const WON_MS = 60_000;

/**
 * Returns the number of sandboxes that a revision can give up as idle (ID1, ID5).
 * @param takerHas the taker's ready and starting sandboxes
 */
export function evictableOf(s: LeaderState, node: RevisionNode | undefined, takerHas: number): number {
  if (node === undefined || node.queuedSinceMs !== undefined) return 0;
  const isRollout = s.rollouts.open.has(node.record.uid);
  if (
    isHandingOver(s, node.record) &&
    !isStuckBehind(s, node) &&
    ![...node.placed].every((one) => isLingering(s, one))
  )
    return 0;
  const { load, spec, rolloutFloor } = node;
  // A revision that is being replaced has no traffic, and so no `node.min`, but it still serves. Its
  // `rolloutFloor` may be 0 too, if it has given room to its successor. So the configured minimum counts.
  const min = isRollout ? spec.scaling.min : node.min;
  const irreplaceable = isStalled(s, node.record) ? floorWhileStalled(s, node) : 0;
  let ready = 0;
  let finishing = 0;
  for (const { id, state, roomFor } of node.placed) {
    if (state === 'ready') ready++;
    else if (roomFor !== undefined && hasRequests(s, id)) finishing++;
  }
  // Load is reported by revision, so the sandbox that was withdrawn first may have been the busy one.
  const needed =
    load > 0 ? Math.max(Math.ceil(load / Math.min(1, capacityOf(spec).target)), spec.scaling.activation) : 0;
  const isInUse = s.nowMs - node.busyMs < LATELY_MS;
  const share =
    s.nowMs - node.roomAttempts.preemptedMs < WON_MS ? takerHas : Math.min(takerHas, isInUse ? 1 : 0);
  const floor = Math.max(min, rolloutFloor, irreplaceable, needed - finishing, share);
  return Math.max(0, ready - floor);
}

/** Whether a live data plane still reports requests in a sandbox that is withdrawn or surplus. */
export function hasRequests(s: LeaderState, sandbox: SandboxId): boolean {
  return s.liveDataPlanes().some(({ withdrawing }) => (withdrawing.get(sandbox) ?? 0) > 0);
}

/**
 * Returns when the sandbox may last have had a request: when its revision last had load, but not before it
 * became ready or this leader's term began.
 */
export function idleSinceMs(s: LeaderState, { revision, readySinceMs = s.nowMs }: Placed): number {
  return Math.max(s.startedMs, readySinceMs, s.revisions.get(revision)?.busyMs ?? s.nowMs);
}
