/**
 * A new leader finds sandboxes of thousands of idle revisions. Such a revision is dormant: it has an index of its sandboxes, but no scaler
 * and no periodic decision.
 *
 *   DM1  it keeps the scale that was found, as a scaler without observations would (AS2);
 *   DM2  it gets its scaler with the first load, rollout, move or change of its sandboxes, and when its owner is lost. Above its minimum, it
 *        also does so when the first stable window of the term ends.
 */
import { RevisionScaler, type ScaleDecision } from '../../autoscaler/revision-scaler.ts';
import type { RevisionNode } from '../nodes.ts';
import { STEADY } from '../rollouts/phase.ts';
import { isForeign, isOrphaned } from '../sandboxes/ownership.ts';
import { isToMove } from '../sandboxes/withdrawal.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';

const windowEndMs = (s: LeaderState, { spec }: RevisionNode): number =>
  s.startedMs + spec.scaling.stableWindowMs;

/** DM2 */
export function mayBeDormant(s: LeaderState, node: RevisionNode): boolean {
  if (!s.closed || node.hasScaler || node.decision !== undefined) return false;
  if (node.rollout !== STEADY || s.rollouts.open.has(node.record.uid) || isOrphaned(s, node)) return false;
  return (
    mayKeep(s, node, node.placed.size) &&
    [...node.placed].every((one) => one.state === 'ready' && !isToMove(s, one) && !isForeign(s, node, one))
  );
}

function mayKeep(s: LeaderState, node: RevisionNode, scale: number): boolean {
  const { spec, min, isDecided, desired } = node;
  if (scale === 0 || spec.routing.web === false || (isDecided && scale !== desired)) return false;
  if (scale < min || scale > (spec.scaling.max || Infinity)) return false;
  return scale === min || s.nowMs <= windowEndMs(s, node);
}

/** DM1 */
export function keepDormant(s: LeaderState, node: RevisionNode): void {
  edit(node).desired = node.placed.size;
  edit(node).isDecided = true;
  if (node.desired === node.min) edit(s.scaling).active.delete(node.id);
  else edit(s.scaling).active.restUntil(node.id, windowEndMs(s, node));
}

/** The last decision, for explanations. That of a dormant revision is computed on request. */
export function decisionOf(s: LeaderState, node: RevisionNode): ScaleDecision | undefined {
  const { decision, isDecided, spec, desired, min } = node;
  if (decision !== undefined || !isDecided) return decision;
  return new RevisionScaler(spec, s.startedMs).decide(s.nowMs, { ready: desired, starting: 0 }, min);
}
