/**
 * Counts the sandboxes of a revision. The autoscaler, the search for room and the views all use these counts,
 * so they agree on a revision's scale: the number of its sandboxes that serve or are starting.
 *
 * Two kinds of sandboxes run without being part of the scale. A stopping one only finishes its requests. A
 * foreign one is bound to another data plane than the one that now dispatches the revision's requests
 * (ownership.ts). A sandbox that must move, as from a drained worker, is part of the scale until it is
 * withdrawn.
 */
import type { CurrentScale } from '../../autoscaler/kpa.ts';
import { isInUse } from '../../model/function.ts';
import { isEnding, type Placed, type RevisionNode, type WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { isRestarted, movesFor } from './move-reasons.ts';
import { isForeign } from './ownership.ts';
import { isStalled, isStandIn } from './stalled.ts';
import { isToMove } from './withdrawal.ts';

/**
 * Returns the revision's ready and starting sandboxes.
 *
 * A new leader has no record of a sandbox until a data plane or its worker's full inventory names it. So
 * during reconstruction, the counts in the workers' heartbeats are added as ready sandboxes. Without them,
 * the leader would start sandboxes that exist already.
 */
export function scaleOf(s: LeaderState, node: RevisionNode): CurrentScale {
  let ready = 0;
  let starting = 0;
  for (const placed of node.placed) {
    if (isForeign(s, node, placed)) continue;
    if (placed.state === 'ready' || placed.state === 'unconfirmed') ready++;
    else if (placed.state === 'pending' || placed.state === 'starting') starting++;
  }
  if (s.isReconstructed) return { ready, starting };
  const reporters = s.cluster.counted.of(node.id);
  if (reporters.length === 0) return { ready, starting };
  const known = new Map<WorkerNode, number>();
  for (const { worker } of node.placed) known.set(worker, (known.get(worker) ?? 0) + 1);
  for (const worker of reporters)
    ready += Math.max(0, worker.view.countOf(node.id) - (known.get(worker) ?? 0));
  return { ready, starting };
}

/** Whether the sandbox has left its revision's scale, and only runs to finish its requests and exit. */
export const isStopping = (placed: Placed): boolean => placed.state === 'surplus' || isEnding(placed);

/** Counts the revision's sandboxes that have left its scale and have not exited yet. */
export const countStopping = ({ placed }: RevisionNode): number => [...placed].filter(isStopping).length;

const NONE: readonly Placed[] = [];

/** Returns the revision's sandboxes that must move (move-reasons.ts) and are still part of its scale. */
export function leavingOf(s: LeaderState, node: RevisionNode): readonly Placed[] {
  if (s.sandboxes.moving.size === 0) return NONE;
  // A revision that is being replaced keeps its outdated sandboxes, those with old secrets or from before a
  // `baton restart`, because the rollout withdraws them anyway (rollouts/outdated.ts). The exception is a
  // rollout that cannot be expected to end (`isStalled`), in which this revision serves in place of one that
  // has not started (`isStandIn`). Its sandboxes then do move if a restart, or a change of secrets while it
  // stood in, has marked them (`isRestarted`). So do those of a revision that has only a tag, because such a
  // rollout would keep the old secrets in use at the tag's address for good.
  const isReplaced = s.rollouts.open.has(node.record.uid) && node.percent === 0;
  const isDue = (placed: Placed): boolean =>
    isStandIn(s, node) ? isRestarted(node, placed) : isInUse(node.record, node);
  const stays = (placed: Placed): boolean =>
    movesFor(s, placed, 'outdated') && !(isDue(placed) && isStalled(s, node.record));
  let leaving: Placed[] | undefined;
  for (const placed of node.placed) {
    if (!isToMove(s, placed) || (isReplaced && stays(placed))) continue;
    if (isStopping(placed) || isForeign(s, node, placed)) continue;
    (leaving ??= []).push(placed);
  }
  return leaving ?? NONE;
}
