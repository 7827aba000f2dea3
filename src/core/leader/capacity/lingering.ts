/**
 * Recognizes lingering sandboxes. By default, an idle function keeps its last sandbox for 15 minutes
 * (core/model/functions/grace.ts), so that a rare caller finds it warm. Once it has been idle for so long
 * that the short grace period would have stopped it, the sandbox counts as lingering. That is after 90
 * seconds, plus any longer `stableWindow` or `scaleDownDelay`.
 *
 * A lingering sandbox is only a cache, so nothing should wait for it. The search for room (ranks.ts) and
 * moves (scaling/draining.ts) ask `isLingering`. A grace period that the user has set lets no sandbox linger.
 *
 *   KW1  A lingering sandbox gives way to any start that lacks room, even if no request waits for that start.
 *   KW2  If it has to move, as in a drain or an upgrade, it stops without a replacement.
 *   KW3  In both cases it gets only 1.5 s to exit, with the exceptions in sandboxes/exit-time.ts.
 */
import { LONG_GRACE_MS, SHORT_GRACE_MS } from '../../model/functions/grace.ts';
import { isSet } from '../../model/functions/set-keys.ts';
import type { Placed, WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';

/**
 * Whether only the default grace period keeps the sandbox. A new leader does not know the time of the last
 * request, and counts an inherited sandbox as lingering until its first one. Otherwise each election during a
 * rolling upgrade would make idle sandboxes look used, and they would get replacements.
 */
export function isLingering(s: LeaderState, { revision, state, readySinceMs = s.nowMs }: Placed): boolean {
  const node = s.revisions.get(revision);
  if (node === undefined) return false;
  const { scaling } = node.spec;
  // With the short grace period, the sandbox would have stopped after this time.
  const lingersAfterMs = scaling.stableWindowMs + scaling.scaleDownDelayMs + SHORT_GRACE_MS;
  const isWanted = node.min > 0 || node.load > 0 || node.rolloutFloor > 0;
  const idleMs = s.nowMs - Math.max(readySinceMs, node.busyMs);
  if (!s.isReconstructed || state !== 'ready' || isWanted || idleMs < lingersAfterMs) return false;
  return scaling.scaleToZeroGraceMs === LONG_GRACE_MS && !isSet(node.spec, 'scaleToZeroGraceMs');
}

/** Whether the worker has a lingering sandbox, whose room any start could get. */
export function hasLingering(s: LeaderState, { placed }: WorkerNode): boolean {
  return [...placed.values()].some((one) => one.kind === 'server' && isLingering(s, one));
}
