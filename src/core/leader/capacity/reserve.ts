/**
 * Decides when a start may use the memory that its host keeps in reserve for the growth of running sandboxes.
 * Only an essential start may: a revision's first sandbox, or one of its minimum. Without it the function
 * would not run as promised, which is worse than a tight host.
 *
 * scaling/starting.ts asks `mayUseReserve` when ordinary placement has failed, and on true places the start
 * again with the reserve. Stopping another sandbox is safer, so the result is false for a short time while
 * that may still give room.
 */
import { lacksOnlyFreeMemory } from '../../placement/filter.ts';
import { fitRequestOf, type RevisionNode } from '../nodes.ts';
import { leavingOf, scaleOf } from '../sandboxes/counts.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import { victimsOf } from './make-room.ts';
import { isRoomToCome } from './successors.ts';

/**
 * How long a start waits for other room. `usual` is longer than the half second after which seek-room.ts
 * takes busy sandboxes. `whileWithdrawing` applies while withdrawn sandboxes finish their requests.
 */
const PATIENCE_MS = { usual: 750, whileWithdrawing: 3_000 } as const;
/**
 * A revision that lacks room is decided several times a second. After a longer pause, its wait begins again.
 */
const LACK_ENDS_MS = 1_000;

/** Records that an essential start has found no room. @returns for how long it has found none */
export function noteLack(s: LeaderState, { roomAttempts }: RevisionNode): number {
  const isLasting = roomAttempts.lack !== undefined && s.nowMs - roomAttempts.lack.seenMs < LACK_ENDS_MS;
  const sinceMs = isLasting ? roomAttempts.lack.sinceMs : s.nowMs;
  edit(roomAttempts).lack = { sinceMs, seenMs: s.nowMs };
  return s.nowMs - sinceMs;
}

/**
 * Whether the revision's next start may use the reserve now. Call this each time that a start has found no
 * room.
 */
export function mayUseReserve(s: LeaderState, node: RevisionNode): boolean {
  const { ready, starting } = scaleOf(s, node);
  const floor = Math.max(1, node.min);
  if (ready + starting - leavingOf(s, node).length >= floor) return false;
  const request = fitRequestOf(node);
  // The reserve is of no use where a reservation does not fit.
  if (!s.cluster.roster.some((worker) => lacksOnlyFreeMemory(worker, request))) return false;
  // Waiting would not help here: no sandbox in use stops for a replacement, and none at all during
  // reconstruction.
  if (ready + starting >= floor || !s.isReconstructed) return true;
  const lackedMs = noteLack(s, node);
  const isEvicting = node.roomAttempts.evictions.some(({ sandboxes }) =>
    sandboxes.some(({ id }) => s.sandboxes.placed.has(id)),
  );
  if (isEvicting || s.capacity.preemptions.has(node) || isRoomToCome(s, node))
    return lackedMs >= PATIENCE_MS.whileWithdrawing;
  if (lackedMs >= PATIENCE_MS.usual) return true;
  const knownMiB = node.size.knownMiB(node.placed.size === 0, s.nowMs);
  const leastMiB = node.size.leastMiB(s.nowMs);
  return victimsOf(s, { kind: 'requests', request, knownMiB, leastMiB, taker: node }) === undefined;
}
