/**
 * Reads what data planes report about the sandboxes that are leaving the service: surplus, closing and
 * withdrawn ones. A data plane lists such a sandbox while it is in use (core/dispatch/leaving.ts). Changes of
 * endpoints come in numbered batches, and a sandbox remembers the number of its last one as `withdrawSeq`.
 */
import { compareFence } from '../../model/fence.ts';
import type { Hold } from '../../model/messages/data-plane-report.ts';
import type { DataPlaneNode } from '../cluster/data-plane-node.ts';
import type { Placed } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { isRolledBack } from './stalled.ts';

/** Whether all these data planes know that the sandbox is flagged or withdrawn. */
export function hasApplied(s: LeaderState, { withdrawSeq }: Placed, live: readonly DataPlaneNode[]): boolean {
  return live.every(
    ({ fence, endpointSeq }) => compareFence(fence, s.options.fence) === 0 && endpointSeq >= withdrawSeq,
  );
}

/** Whether they know that, and none reports it as in use. */
export function isUnused(s: LeaderState, placed: Placed, live: readonly DataPlaneNode[]): boolean {
  return hasApplied(s, placed, live) && live.every(({ withdrawing }) => !withdrawing.get(placed.id));
}

/** Whether a live data plane reports the sandbox as in use. */
export const isListed = (s: LeaderState, { id }: Placed): boolean =>
  s.liveDataPlanes().some(({ withdrawing }) => withdrawing.has(id));

/**
 * Whether the sandbox's requests may be cut before they have a response. That is so only in a rollback, where
 * they may be the hung ones of broken code.
 */
export function mayCutRequests(s: LeaderState, { revision }: Placed): boolean {
  const node = s.revisions.peek(revision);
  return node !== undefined && isRolledBack(s, node);
}

/** Returns whether any data plane has a queued call in the sandbox, or else a request without a response. */
export function reportedHold(s: LeaderState, { id }: Placed): Hold | undefined {
  const holds = s.liveDataPlanes().map((dataPlane) => dataPlane.holds.get(id)?.heldBy);
  return holds.includes('call') ? 'call' : holds.find((hold) => hold !== undefined);
}

/** Returns the work in the sandbox that must not be cut, at any data plane. */
export function holdOn(s: LeaderState, placed: Placed): Hold | undefined {
  const hold = reportedHold(s, placed);
  return hold === 'request' && mayCutRequests(s, placed) ? undefined : hold;
}
