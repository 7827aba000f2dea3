/**
 * Divides a cold start into stages, from the durations that the data plane, the leader and the worker have
 * each measured with their own clock. The API and the header `Server-Timing` show the result. A demand is the
 * data plane's message that requests are queued.
 */
import type { ColdStart, StartTimes } from '../model/messages/timing.ts';

/**
 * The stage `queue` may be negative by this much, because the clocks of two hosts run at slightly different
 * speeds.
 */
const TOLERATED_MS = 1;

/** The times of a request's wait, by the data plane's clock. */
export interface Wait {
  readonly arrivedMs: number;
  /** When the first demand for the request was sent. */
  readonly demandedMs: number;
  /** When the endpoint of the sandbox arrived. */
  readonly endpointMs: number;
  readonly dispatchedMs: number;
}

/**
 * Returns the stages, or undefined if the start began before the request came, so that the request has not
 * waited for all of it.
 */
export function coldStartOf(wait: Wait, times: StartTimes): ColdStart | undefined {
  const { arrivedMs, demandedMs, endpointMs, dispatchedMs } = wait;
  const { placement, delivery: command, start } = times;
  const travel = micros(endpointMs - demandedMs) - placement - command - start;
  // The data plane's periodic report also lists the queued request, and may be sent before the demand. The
  // start then began during the stage `queue`, which is shortened by that overlap.
  const queue = micros(demandedMs - arrivedMs) + Math.min(0, travel);
  if (queue < -micros(TOLERATED_MS)) return undefined;
  return {
    queue: Math.max(0, queue),
    placement,
    command,
    start,
    travel: Math.max(0, travel),
    dispatch: Math.max(0, micros(dispatchedMs - endpointMs)),
    ...(times.isResumed && { isResumed: true }),
  };
}

/** Returns the stages in order, under the names that users see. */
export function stagesOf({ isResumed, ...stages }: ColdStart): (readonly [stage: string, micros: number])[] {
  return Object.entries(stages).map(([stage, time]) => [
    isResumed && stage === 'start' ? 'resume' : stage,
    time,
  ]);
}

export function totalOf({ queue, placement, command, start, travel, dispatch }: ColdStart): number {
  return queue + placement + command + start + travel + dispatch;
}

export function micros(ms: number): number {
  return Math.round(ms * 1_000);
}
