/**
 * Decides how long a withdrawn sandbox may take from SIGTERM to its exit before it is killed. `withdraw`
 * (withdrawal.ts) passes the reason for the stop, and later sends the resulting time to the worker with the
 * drain command.
 *
 * The usual time is the function's `timeout`, so that work in progress can finish. It is shorter where
 * something waits for the exit:
 *
 * - With `stopFirst`, requests wait until the old sandbox has exited and the new one is ready. So the old one
 *   gets a quarter of `queueTimeout`. So does the last sandbox of a replaced revision that stops to make room
 *   for its successor.
 * - A lingering sandbox, which has long been idle and runs only as a cache, gets 1.5 s. A JavaScript handler
 *   also gets the rest of the `timeout` of its last request, for background work.
 *
 * A sandbox with a volume may be saving data, so only `stopFirst` shortens its time.
 */
import { stopGraceMs } from '../../model/function.ts';
import type { Placed, RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';

export type StopReason =
  /** The sandbox is replaced or deleted, or its host needs its memory. */
  | 'unwanted'
  /** The sandbox hangs or fails. */
  | 'broken'
  /** The sandbox may be needed again, so it is paused instead if its function has `keepPausedMs`. */
  | 'surplus'
  /**
   * The sandbox ran only because of the default grace period (capacity/lingering.ts). Many programs ignore
   * SIGTERM, and a start that needs its room should not wait long.
   */
  | 'lingering'
  /** Requests wait for the exit, because the next sandbox has `stopFirst` and cannot start before it. */
  | 'stop-first'
  /**
   * Requests wait for the exit, because the next sandbox needs this one's room (capacity/last-sandbox.ts).
   */
  | 'yielded';

const SHORTEST_MS = 1_000;
/** Shorter than the two seconds after which a waiting start would stop a further sandbox for its room. */
const LINGERING_EXIT_MS = 1_500;

/**
 * Returns the milliseconds from SIGTERM to the kill. A sandbox of a deleted revision keeps the time in its
 * record.
 */
export function exitMsOf(s: LeaderState, placed: Placed, reason: StopReason): number {
  const node = s.revisions.peek(placed.revision);
  return Math.max(SHORTEST_MS, node === undefined ? placed.graceMs : allowedMs(s, node, reason));
}

function allowedMs(s: LeaderState, { spec, busyMs, percent }: RevisionNode, reason: StopReason): number {
  const { routing, sandbox } = spec;
  if (reason === 'stop-first' || routing.stopFirst === true) return stopGraceMs(routing);
  // A sandbox with a volume may be saving data.
  if (sandbox.volumes !== undefined) return routing.timeoutMs;
  // A revision that still has traffic yields only to its own restart, and keeps the usual time.
  if (reason === 'yielded' && percent === 0) return stopGraceMs(routing);
  if (reason !== 'lingering') return routing.timeoutMs;
  if (sandbox.runtime !== 'javascript') return LINGERING_EXIT_MS;
  // A handler may have `waitUntil` work from its last request, which may have come just before this leader's
  // term.
  const idleMs = s.nowMs - Math.max(s.startedMs, busyMs);
  return Math.max(LINGERING_EXIT_MS, Math.ceil(routing.timeoutMs - idleMs));
}
