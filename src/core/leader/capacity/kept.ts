/**
 * A kept sandbox runs only because of the long default grace period (core/model/grace.ts). It is a cache, so nothing waits for it.
 *
 *   KW1  it gives way to any start that lacks room, even if no request waits for that start (idle.ts);
 *   KW2  if it has to move, as in a drain, it stops without a replacement;
 *   KW3  in both cases it gets only a short time to exit, because many programs ignore SIGTERM. With `stopFirst` it keeps its
 *        usual time (withdrawal.ts), because it may be saving data.
 */
import {
  DEFAULT_STABLE_WINDOW_MS,
  defaultGraceMs,
  LONG_GRACE_MS,
  SHORT_GRACE_MS,
} from '../../model/grace.ts';
import type { Placed, RevisionNode, WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';

/** KW3: from SIGTERM to the kill. After two seconds, the waiting start would evict a further sandbox. */
const KEPT_EXIT_MS = 1_500;
/** With the short grace period, the sandbox would have stopped after this time. */
const KEPT_AFTER_MS = DEFAULT_STABLE_WINDOW_MS + SHORT_GRACE_MS;

/** A sandbox of an earlier term counts as kept until its first request, so that the elections of an upgrade do not renew it. */
export function isKept(s: LeaderState, { revision, state, readySinceMs = s.nowMs }: Placed): boolean {
  const node = s.revisions.get(revision);
  if (node === undefined) return false;
  const { scaling, sandbox } = node.spec;
  const isWanted = node.min > 0 || node.load > 0 || node.rolloutFloor > 0;
  const idleMs = s.nowMs - Math.max(readySinceMs, node.busyMs);
  if (!s.closed || state !== 'ready' || isWanted || idleMs < KEPT_AFTER_MS) return false;
  return (
    scaling.scaleToZeroGraceMs === LONG_GRACE_MS &&
    defaultGraceMs({ ...sandbox, ...scaling }) === LONG_GRACE_MS
  );
}

/** KW3. A handler may have `waitUntil` work from its last request, which may have come just before this leader's term. */
export function keptExitMs(s: LeaderState, { spec, busyMs }: RevisionNode): number {
  if (spec.sandbox.runtime !== 'javascript') return KEPT_EXIT_MS;
  const idleMs = s.nowMs - Math.max(s.startedMs, busyMs);
  return Math.max(KEPT_EXIT_MS, Math.ceil(spec.routing.timeoutMs - idleMs));
}

export function hasKept(s: LeaderState, { placed }: WorkerNode): boolean {
  return [...placed.values()].some((one) => one.kind === 'server' && isKept(s, one));
}
