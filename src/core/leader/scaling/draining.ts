/**
 * The rules for moving sandboxes without a gap in service: a replacement starts first, and the old sandbox is
 * withdrawn when that is ready. A worker's drain is the typical cause, and new secrets or a failing host are
 * others (sandboxes/move-reasons.ts). The sandboxes that must move are called leaving.
 *
 * While a revision has leaving sandboxes, each decision calls `relocate` in scaling.ts. That starts as many
 * replacements as `movesLeft` allows, and calls `release` to withdraw the sandboxes that are replaced.
 * `withoutMoves` hides the replacements from the autoscaler, which would take them for growth.
 *
 *   DR1  A leaving sandbox is withdrawn once enough others are ready. That happens in the same batch of
 *        endpoints that publishes the last of those, so a function at its `max` never serves from more.
 *   DR2  Moves are counted, and not paired with replacements, so a new leader can continue from the sandboxes
 *        that it finds. Only a move to a chosen worker is paired, and a new leader does not continue that.
 *   DR3  Nothing moves during reconstruction, when not all sandboxes are known. At most `limits.drainMoves`
 *        replacements start at once in the cluster, so that a large drain leaves capacity for cold starts.
 */
import { limits } from '../../../lib/limits.ts';
import type { CurrentScale } from '../../autoscaler/kpa.ts';
import { isLingering } from '../capacity/lingering.ts';
import { isEnding, isStarting, type Placed, type RevisionNode } from '../nodes.ts';
import { leavingOf } from '../sandboxes/counts.ts';
import { unmark } from '../sandboxes/marks.ts';
import { clearMoveReason, movesFor, whyMoved } from '../sandboxes/move-reasons.ts';
import { isForeign } from '../sandboxes/ownership.ts';
import { scaleAway } from '../sandboxes/surplus.ts';
import { isToMove, withdraw } from '../sandboxes/withdrawal.ts';
import type { LeaderState } from '../state.ts';

/** Whether the revision wants as many sandboxes as its `max` allows. */
export const isAtMax = ({ desired, spec: { scaling } }: RevisionNode): boolean =>
  scaling.max > 0 && desired >= scaling.max;

/**
 * Whether the sandbox serves beside its replacement until a comparison of their hosts has a result
 * (comparisons.ts).
 */
const awaitsVerdict = (s: LeaderState, placed: Placed): boolean =>
  movesFor(s, placed, 'compared') || movesFor(s, placed, 'retry');

/**
 * Cancels the paired moves whose replacement has ended, or must move itself. The old sandbox then stays,
 * because a second replacement might start on the very host that it was to leave.
 */
export function cancelFailedMoves(s: LeaderState, node: RevisionNode): void {
  if (s.sandboxes.moving.size === 0) return;
  for (const placed of node.placed) {
    const reason = s.sandboxes.moving.get(placed);
    if (reason === undefined || !('replacement' in reason) || isEnding(placed)) continue;
    const { kind, replacement } = reason;
    // A revision that has grown to its maximum allows no comparison, so both become ordinary sandboxes.
    const isNeeded = isAtMax(node) && awaitsVerdict(s, placed);
    if (isNeeded || !node.placed.has(replacement) || isEnding(replacement) || isToMove(s, replacement))
      clearMoveReason(s, placed, kind);
  }
}

/**
 * Withdraws, without a replacement, the leaving sandboxes that have long been idle and run only as a cache
 * (capacity/lingering.ts).
 */
export function stopLingering(s: LeaderState, node: RevisionNode): void {
  for (const placed of leavingOf(s, node).filter((one) => isLingering(s, one)))
    withdraw(s, placed, `it is idle, and ${whyMoved(s, placed)}`, 'lingering');
}

/**
 * Returns the scale as it would be without the moves, so that a replacement does not look like growth. A new
 * leader cannot distinguish replacements from other ready sandboxes, and counts them until it has decided
 * once after reconstruction.
 */
export function withoutMoves(
  node: RevisionNode,
  { ready, starting }: CurrentScale,
  leaving: readonly Placed[],
): CurrentScale {
  const startingThere = leaving.filter(isStarting).length;
  const startingElsewhere = Math.max(0, starting - startingThere - leaving.length);
  const likely = node.scale?.isInformed === true ? node.desired : ready + startingThere + startingElsewhere;
  const elsewhere = ready + starting - leaving.length;
  const scale = Math.max(elsewhere, Math.min(ready + starting, likely));
  return { ready: Math.min(ready, scale), starting: Math.max(0, scale - ready) };
}

/** Returns how many more replacements may start now in the whole cluster (DR3). */
export function movesLeft(s: LeaderState): number {
  const { moves } = s.sandboxes;
  for (const placed of moves) if (!isStarting(placed)) unmark(s, placed, 'moves');
  return limits.drainMoves - moves.size;
}

/**
 * Withdraws one leaving sandbox that refuses the connections of every data plane with requests for it. Call
 * this if there is no room for a replacement: the sandbox serves nobody, so its room is better used for that.
 * @returns whether there was such a sandbox
 */
export function withdrawUseless(s: LeaderState, node: RevisionNode, leaving: readonly Placed[]): boolean {
  const callers = s.liveDataPlanes().filter(({ loads }) => loads.has(node.id));
  const useless = leaving.find((placed) => {
    const reason = s.sandboxes.moving.get(placed);
    return reason?.kind === 'refusing' && callers.every(({ id }) => reason.reporters.has(id));
  });
  if (useless === undefined) return false;
  withdraw(s, useless, `${whyMoved(s, useless)}, and no worker has capacity for a replacement`);
  return true;
}

/**
 * Withdraws as many leaving sandboxes as the ready ones elsewhere can replace (DR1). Starting ones go first.
 */
export function release(s: LeaderState, node: RevisionNode, leaving: readonly Placed[]): void {
  let readyElsewhere = 0;
  for (const placed of node.placed)
    if (placed.state === 'ready' && !isToMove(s, placed)) if (!isForeign(s, node, placed)) readyElsewhere++;
  const due = leaving.filter((placed) => !awaitsVerdict(s, placed));
  const superfluous = due.length - Math.max(0, node.desired - readyElsewhere);
  if (superfluous <= 0) return;
  const inOrder = [...due.filter(isStarting), ...due.filter((placed) => !isStarting(placed))];
  for (const placed of inOrder.slice(0, superfluous)) {
    const why = whyMoved(s, placed);
    // A better spread is no reason to cut a request, unless `max` leaves no room to wait for it.
    if (movesFor(s, placed, 'crowded') && node.placed.size <= (node.spec.scaling.max || Infinity)) {
      clearMoveReason(s, placed, 'crowded');
      scaleAway(s, node, placed, why);
    } else withdraw(s, placed, why);
  }
}
