/**
 * A failure run is a function's failed requests in a row. It shows a fault however rarely the function is
 * called, so the leader uses it for alerts. Any response below 500 ends the run. An abandoned request may be
 * a long poll, so it neither ends nor extends it.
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

export function runAfter(run: FailureRun, counts: RequestCounts, nowMs: number): FailureRun {
  const { requests, errors, abandoned, refusals, lastErrors = 0 } = counts;
  if (requests > errors + abandoned) return { failures: lastErrors, spanMs: 0, lastMs: nowMs, isWhole: true };
  const added = errors + (refusals?.errors ?? 0);
  if (added === 0) return run;
  const spanMs = run.failures === 0 ? 0 : run.spanMs + nowMs - run.lastMs;
  return { failures: run.failures + added, spanMs, lastMs: nowMs, isWhole: run.isWhole };
}

export function keepsFailing({ failures, spanMs, lastMs }: FailureRun, nowMs: number): boolean {
  return (
    failures >= limits.alertErrors && spanMs > limits.alertErrorsMs && nowMs - lastMs < limits.alertMemoryMs
  );
}
