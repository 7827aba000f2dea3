/** The arithmetic of a cold start, from durations that three hosts have measured. */
import type { ColdStart, StartTimes } from '../model/timing.ts';

/** Clocks of two hosts run at slightly different speeds. */
const TOLERATED_MS = 1;

/** As the data plane saw it, by its own clock. */
export interface Wait {
  readonly arrivedMs: number;
  /** When the first demand for it was sent. */
  readonly demandedMs: number;
  /** When the endpoint of the sandbox arrived. */
  readonly endpointMs: number;
  readonly dispatchedMs: number;
}

/** Undefined: the start began before the request came, so the request has not waited for all of it. */
export function coldStartOf(wait: Wait, times: StartTimes): ColdStart | undefined {
  const { arrivedMs, demandedMs, endpointMs, dispatchedMs } = wait;
  const { placement, delivery: command, start } = times;
  const travel = micros(endpointMs - demandedMs) - placement - command - start;
  // A report also lists the queued request, and may be sent before the demand. The start then began during the queue stage.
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

/** By the names that users see, in order. */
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
