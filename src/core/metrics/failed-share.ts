/** Decides whether most of a function's recent requests fail. failure-run.ts covers functions with too few requests for that. */
import { limits } from '../../lib/limits.ts';
import type { CallerOutcomes } from '../model/request-counts.ts';

/** Longer than the gaps that an alert bridges, so that each success restarts the wait for it. */
const RECENT_SUCCESS_MS = 20_000;

/** A function's requests in the last `limits.metricsWindowMs`. */
export interface RecentRequests extends CallerOutcomes {
  /** The time since the last successful request. Infinite: there was none in this term. */
  readonly sinceSuccessMs: number;
  /** Whether synchronous requests wait for a sandbox now, or the function's scale is limited by CPU. */
  readonly isOverloaded: boolean;
}

/** Callers also abandon long polls. A function with those succeeds now and then, and lacks neither sandboxes nor CPU. */
export function unanswered({ abandoned, isOverloaded, sinceSuccessMs }: RecentRequests): number {
  return isOverloaded || sinceSuccessMs >= RECENT_SUCCESS_MS ? abandoned : 0;
}

export function mostlyFails(recent: RecentRequests): boolean {
  const failed = recent.errors + unanswered(recent);
  return failed >= limits.alertErrors && 100 * failed >= limits.alertErrorPercent * recent.requests;
}
