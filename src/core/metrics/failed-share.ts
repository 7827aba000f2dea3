/**
 * Decides whether most of a function's recent requests fail, for the leader's alerts. failure-run.ts covers
 * functions with too few requests for that.
 */
import { limits } from '../../lib/limits.ts';
import type { CallerOutcomes } from '../model/messages/request-counts.ts';

/**
 * A success counts as recent for this long. An alert ignores short gaps in its problem, and this time is
 * longer than those. So each success makes the wait for the alert begin anew.
 */
const RECENT_SUCCESS_MS = 20_000;

/** A function's requests in the last `limits.metricsWindowMs`. */
export interface RecentRequests extends CallerOutcomes {
  /** The time since the last successful request. It is infinite if there was none in this term. */
  readonly sinceSuccessMs: number;
  /** Whether synchronous requests wait for a sandbox now, or the function's scale is limited by CPU. */
  readonly isOverloaded: boolean;
}

/**
 * Returns the abandoned requests that count as failures. A request is abandoned if its caller left before the
 * response. Callers also abandon long polls, which is no fault. But a function with those succeeds now and
 * then, and lacks neither sandboxes nor CPU.
 */
export function unanswered({ abandoned, isOverloaded, sinceSuccessMs }: RecentRequests): number {
  return isOverloaded || sinceSuccessMs >= RECENT_SUCCESS_MS ? abandoned : 0;
}

export function mostlyFails(recent: RecentRequests): boolean {
  const failed = recent.errors + unanswered(recent);
  return failed >= limits.alertErrors && 100 * failed >= limits.alertErrorPercent * recent.requests;
}
