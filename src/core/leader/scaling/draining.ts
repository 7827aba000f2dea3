/**
 * Sandboxes that must move, such as those of a drained worker, are replaced before they stop. `MoveReason` lists the reasons.
 *
 *   DR1  a sandbox there is withdrawn once enough others are ready elsewhere, in the same batch that publishes the last of those: a
 *        function at its maximum never serves from more;
 *   DR2  moves are counted, not paired with sandboxes: a new leader can continue from the sandboxes that it finds;
 *   DR3  nothing moves before reconciliation closes, and at most limits.drainMoves are on their way at once.
 */
import { assert, unreachable } from '../../../lib/assert.ts';
import { limits } from '../../../lib/limits.ts';
import type { CurrentScale } from '../../autoscaler/kpa.ts';
import { isKept, keptExitMs } from '../capacity/kept.ts';
import { isEnding, isStarting, type Placed, type RevisionNode } from '../nodes.ts';
import { clearMoveReason, movesFor } from '../sandboxes/move-reasons.ts';
import { whyOutdated } from '../sandboxes/outdated.ts';
import { isForeign } from '../sandboxes/ownership.ts';
import { isToMove, withdraw } from '../sandboxes/withdrawal.ts';
import type { LeaderState } from '../state.ts';
import { placeOf } from '../views/avoided.ts';
import { edit } from './edit.ts';

const NONE: readonly Placed[] = [];

export const isAtMax = ({ desired, spec: { scaling } }: RevisionNode): boolean =>
  scaling.max > 0 && desired >= scaling.max;

/** HQ1, HQ3: it serves beside its replacement until there is a verdict. */
const awaitsVerdict = (s: LeaderState, placed: Placed): boolean =>
  movesFor(s, placed, 'compared') || movesFor(s, placed, 'retry');

/** MV2: a move to a chosen worker ends with its replacement. Another one might start on the host that the sandbox is to leave. */
export function cancelFailedMoves(s: LeaderState, node: RevisionNode): void {
  if (s.sandboxes.moving.size === 0) return;
  for (const placed of node.placed) {
    const reason = s.sandboxes.moving.get(placed);
    if (reason === undefined || !('replacement' in reason) || isEnding(placed)) continue;
    const { kind, replacement } = reason;
    // HQ2: the revision has grown to its maximum, so both are ordinary sandboxes.
    const isNeeded = isAtMax(node) && awaitsVerdict(s, placed);
    if (isNeeded || !node.placed.has(replacement) || isEnding(replacement) || isToMove(s, replacement))
      clearMoveReason(s, placed, kind);
  }
}

/** Sandboxes that are to be moved and are not being withdrawn yet. */
export function leavingOf(s: LeaderState, node: RevisionNode): readonly Placed[] {
  if (s.sandboxes.moving.size === 0) return NONE;
  // The rollout withdraws the outdated sandboxes of a revision that it replaces. Its code may not work with the new secrets.
  const isReplaced = s.rollouts.open.has(node.record.uid) && node.percent === 0;
  let leaving: Placed[] | undefined;
  for (const placed of node.placed) {
    if (!isToMove(s, placed) || (isReplaced && movesFor(s, placed, 'outdated'))) continue;
    if (placed.state === 'withdrawing' || placed.state === 'draining' || isForeign(s, node, placed)) continue;
    (leaving ??= []).push(placed);
  }
  return leaving ?? NONE;
}

/** KW2 of capacity/kept.ts. */
export function stopKept(s: LeaderState, node: RevisionNode): void {
  for (const placed of leavingOf(s, node).filter((one) => isKept(s, one)))
    withdraw(s, placed, keptExitMs(s, node), `it is idle, and ${whyMoved(s, placed)}`);
}

/**
 * The scale as it would be without the drain: a replacement is no growth. Until a leader has decided once with all evidence in, it cannot
 * tell replacements from other sandboxes, and counts them.
 */
export function withoutMoves(
  node: RevisionNode,
  { ready, starting }: CurrentScale,
  leaving: readonly Placed[],
): CurrentScale {
  const startingThere = leaving.filter(isStarting).length;
  const startingElsewhere = Math.max(0, starting - startingThere - leaving.length);
  const likely = node.isDecided ? node.desired : ready + startingThere + startingElsewhere;
  const elsewhere = ready + starting - leaving.length;
  const scale = Math.max(elsewhere, Math.min(ready + starting, likely));
  return { ready: Math.min(ready, scale), starting: Math.max(0, scale - ready) };
}

/** DR3. */
export function movesLeft(s: LeaderState): number {
  const { moves } = edit(s.scaling);
  for (const placed of moves) if (!isStarting(placed)) moves.delete(placed);
  return limits.drainMoves - moves.size;
}

/** If there is no room for a replacement, withdraws a sandbox that refuses the connections of every caller. @returns false: there is none */
export function withdrawUseless(s: LeaderState, node: RevisionNode, leaving: readonly Placed[]): boolean {
  const callers = s.liveDataPlanes().filter(({ loads }) => loads.has(node.id));
  const useless = leaving.find((placed) => {
    const reason = s.sandboxes.moving.get(placed);
    return reason?.kind === 'refusing' && callers.every(({ id }) => reason.reporters.has(id));
  });
  if (useless === undefined) return false;
  withdraw(
    s,
    useless,
    node.spec.routing.timeoutMs,
    `${whyMoved(s, useless)}, and no worker has capacity for a replacement`,
  );
  return true;
}

/** DR1. Sandboxes that have not started yet go first. */
export function release(s: LeaderState, node: RevisionNode, leaving: readonly Placed[]): void {
  let readyElsewhere = 0;
  for (const placed of node.placed)
    if (placed.state === 'ready' && !isToMove(s, placed)) if (!isForeign(s, node, placed)) readyElsewhere++;
  const due = leaving.filter((placed) => !awaitsVerdict(s, placed));
  const superfluous = due.length - Math.max(0, node.desired - readyElsewhere);
  if (superfluous <= 0) return;
  const inOrder = [...due.filter(isStarting), ...due.filter((placed) => !isStarting(placed))];
  for (const placed of inOrder.slice(0, superfluous))
    withdraw(s, placed, node.spec.routing.timeoutMs, whyMoved(s, placed));
}

export function whyMoved(s: LeaderState, placed: Placed): string {
  const reason = s.sandboxes.moving.get(placed);
  assert(reason !== undefined, 'a sandbox that moves has a reason');
  switch (reason.kind) {
    case 'outdated':
      return whyOutdated(s, placed);
    case 'drain':
      return `worker ${placed.worker.id} is draining`;
    case 'compared':
    case 'avoided':
      return `its requests fail on ${placeOf(placed.worker)}`;
    case 'retry':
    case 'crowded':
      return 'its replacement runs on another host';
    case 'refusing':
      return reason.isFailing
        ? 'its requests fail while those of other sandboxes succeed'
        : `it is unreachable on worker ${placed.worker.id}`;
    default:
      return unreachable(reason, 'reason of a move');
  }
}
