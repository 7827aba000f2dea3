/**
 * A failure run is a function's failed requests in a row. It shows a fault however rarely the function is
 * called, so the leader uses it for alerts. A response of the function with a status below 500 ends the run.
 * A request whose caller left before the response may be a long poll, so it neither ends nor extends the run.
 */
import { limits } from '../../lib/limits.ts';
import type { RequestCounts } from '../model/messages/request-counts.ts';

export interface FailureRun {
  readonly failures: number;
  /** The time from the first failure to the last. */
  readonly spanMs: number;
  readonly lastMs: number;
  /** Whether a success preceded the run in this term. Otherwise it may have begun under an earlier leader. */
  readonly isWhole: boolean;
}

export const NO_RUN: FailureRun = { failures: 0, spanMs: 0, lastMs: 0, isWhole: false };

/**
 * Returns the run after a data plane's report. If that has a success, a new run begins with the errors that
 * followed it (`lastErrors`).
 */
export function runAfter(run: FailureRun, counts: RequestCounts, nowMs: number): FailureRun {
  const { requests, errors, abandoned, refusals, lastErrors = 0 } = counts;
  if (requests > errors + abandoned) return { failures: lastErrors, spanMs: 0, lastMs: nowMs, isWhole: true };
  const added = errors + (refusals?.errors ?? 0);
  if (added === 0) return run;
  const spanMs = run.failures === 0 ? 0 : run.spanMs + nowMs - run.lastMs;
  return { failures: run.failures + added, spanMs, lastMs: nowMs, isWhole: run.isWhole };
}

/** Whether the run is long and recent enough for an alert. */
export function keepsFailing({ failures, spanMs, lastMs }: FailureRun, nowMs: number): boolean {
  return (
    failures >= limits.alertErrors && spanMs > limits.alertErrorsMs && nowMs - lastMs < limits.alertMemoryMs
  );
}
