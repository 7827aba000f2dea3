/**
 * Tells the order of commands how the starts of a function are going
 * (docs/internals/adr/0090-the-latest-command-wins.md).
 */
import type { FunctionRecord } from '../../model/function.ts';
import { scaleOf } from '../sandboxes/counts.ts';
import type { LeaderState } from '../state.ts';

/** `untried`: no sandbox is needed, or none has room. */
export type FirstStart = 'started' | 'untried' | 'coming' | 'failed';

/**
 * For a function that still has its first routes. No log entry records their start, so a new leader must see
 * one again.
 */
export function firstStartOf(s: LeaderState, record: FunctionRecord): FirstStart {
  const nodes = record.routes.flatMap(({ revision }) => s.revisions.get(revision) ?? []);
  if (nodes.some(({ failures }) => failures.hasServed)) return 'started';
  if (!s.isReconstructed) return 'coming';
  if (nodes.some(({ hasFailed }) => hasFailed)) return 'failed';
  const isComing = nodes.some(
    (node) =>
      scaleOf(s, node).starting > 0 ||
      (node.desired + node.rolloutFloor > 0 && !['room', 'workers'].includes(node.obstacle?.kind ?? '')),
  );
  return isComing ? 'coming' : 'untried';
}

/** Whether a sandbox of the function waits for room, or for its turn with `stopFirst`. */
export function isStartBlocked(s: LeaderState, record: FunctionRecord): boolean {
  return s.revisions
    .touchedOf(record)
    .some(({ obstacle }) => obstacle !== undefined && ['room', 'move', 'stop-first'].includes(obstacle.kind));
}
