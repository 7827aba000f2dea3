/**
 * The counts of requests that data planes report to the leader. The leader uses them for metrics, and to
 * judge canaries, which are new revisions that get traffic in steps. A visitor is a browser that a cookie
 * keeps on one revision (visitors.ts).
 */
import type { RevisionId } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';

export interface Outcomes {
  readonly requests: number;
  /** The requests with a status of 500 or above, from the function or from baton. */
  readonly errors: number;
}

export interface CallerOutcomes extends Outcomes {
  /** The requests whose callers left before the response. They are not among the errors. */
  readonly abandoned: number;
}

/** Requests as a canary counts them: abandoned ones are among the errors. */
export interface Responses extends Outcomes {
  /** The requests with a redirect or a 4xx status. They are not among the errors. */
  readonly declined: number;
}

export interface VisitorRow extends Responses {
  readonly id: number;
}

/** The requests that had a visitor's cookie (dispatch/visitors.ts). */
export interface VisitorCounts extends Responses {
  /** Some of the visitors, sorted by their declined requests, most first. */
  readonly rows: readonly VisitorRow[];
}

/** `counts[i]` requests have a latency in bucket `buckets[i]` (timing/durations.ts). */
export interface Latencies {
  readonly buckets: readonly number[];
  readonly counts: readonly number[];
}

/**
 * Requests that baton refused before it chose a revision, with a server error or for a rate limit. They count
 * for the function, and for none of its revisions.
 */
export interface Refusals extends Latencies {
  /** The refusals with a status of 500 or above. Only they have latencies. */
  readonly errors: number;
  readonly rateLimited: number;
}

/** The requests of one revision that have ended since the last report that named it. */
export interface RequestCounts extends CallerOutcomes, Latencies {
  readonly revision: RevisionId;
  /** The requests with a redirect or a 4xx status. They are not among the errors. */
  readonly declined: number;
  readonly coldStarts: number;
  readonly visitors?: VisitorCounts;
  /** The refusals of the revision's function. They are not among the counts above. */
  readonly refusals?: Refusals;
  /** The number of errors, including refusals, that followed the last success, if there are any. */
  readonly lastErrors?: number;
}

export const NO_RESPONSES: Responses = { requests: 0, errors: 0, declined: 0 };

export const plus = (a: Responses, b: Responses): Responses => ({
  requests: a.requests + b.requests,
  errors: a.errors + b.errors,
  declined: a.declined + b.declined,
});

export const minus = (a: Responses, b: Responses): Responses => ({
  requests: a.requests - b.requests,
  errors: a.errors - b.errors,
  declined: a.declined - b.declined,
});

export const errorRateOf = ({ requests, errors }: Outcomes): number =>
  requests === 0 ? 0 : errors / requests;

/**
 * Whether too many requests fail or are abandoned. Some callers always leave, so abandoned requests show that
 * a function does not respond only if they are the majority.
 */
export function isFailing({ requests, errors, abandoned }: CallerOutcomes): boolean {
  if (100 * errors > limits.failingPercent * requests) return true;
  return abandoned >= limits.alertErrors && 100 * abandoned > limits.alertErrorPercent * requests;
}
