/**
 * Counts a data plane's requests by revision, in two forms: totals for its `/metrics` (revision-totals.ts),
 * and increments, which the next reports take to the leader. A revision's requests count as recent for
 * `limits.seriesIdleMs`.
 *
 * A request is abandoned if its caller left before the response, and declined if it got a redirect or a 4xx
 * status. A visitor is a browser that a cookie keeps on one revision.
 */
import type { RevisionId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Latencies, RequestCounts } from '../model/messages/request-counts.ts';
import { CLIENT_LEFT, RATE_LIMITED } from '../requests/ended-request.ts';
import { bucketOf } from '../timing/durations.ts';
import { RevisionTotals, type Totals } from './revision-totals.ts';
import { VisitorTally } from './visitor-tally.ts';

const NOT_MODIFIED = 304;
const EXPIRE_EVERY_MS = 10_000;
/**
 * An increment that is older than this is dropped. It was counted without a leader, and would distort the
 * next one's rates.
 */
const STALE_MS = 30_000;
/**
 * The size of a report is counted in histogram buckets. A visitor's row, the sum of all visitors, and the
 * counts of refusals each take at most the room of this many.
 */
const ROW_BUCKETS = 5;

type Histogram = Map<number, number>;

interface Increment {
  readonly sinceMs: number;
  readonly latencies: Histogram;
  requests: number;
  errors: number;
  abandoned: number;
  declined: number;
  coldStarts: number;
  /** The errors since the last response that was no error. */
  lastErrors: number;
  visitors: VisitorTally | undefined;
  refusals: { readonly latencies: Histogram; errors: number; rateLimited: number } | undefined;
}

interface Metered {
  totals: Totals;
  lastMs: number;
  increment: Increment | undefined;
}

export class RequestMeter {
  readonly totals: RevisionTotals = new RevisionTotals();
  /** The revisions with recent requests. */
  readonly #revisions = new Map<RevisionId, Metered>();
  /** The revisions with an increment, oldest first. */
  readonly #unreported = new Map<RevisionId, Metered>();
  #expiredMs = 0;

  /**
   * Counts a request that has ended.
   * @param ms the time from the request's arrival to the response headers
   * @param visitor the id in its cookie, if that keeps a browser on the revision (visitors.ts)
   */
  ended(revision: RevisionId, status: number, ms: number, nowMs: number, visitor?: number): void {
    const metered = this.#touch(revision, nowMs);
    const { totals } = metered;
    totals.addLatency(ms);
    totals.addStatus(status);
    if (status === CLIENT_LEFT) totals.abandoned++;
    const increment = metered.increment ?? this.#begin(revision, metered);
    addLatency(increment.latencies, ms);
    increment.requests++;
    if (status >= 500) increment.errors++;
    else if (status === CLIENT_LEFT) increment.abandoned++;
    else if (isDeclined(status)) increment.declined++;
    if (status !== CLIENT_LEFT) increment.lastErrors = status >= 500 ? increment.lastErrors + 1 : 0;
    if (visitor === undefined) return;
    const one = { requests: 1, errors: Number(status >= CLIENT_LEFT), declined: Number(isDeclined(status)) };
    (increment.visitors ??= new VisitorTally()).add({ rows: [{ id: visitor, ...one }], ...one });
  }

  /**
   * Counts a request that baton refused before it chose a revision. It is filed under `main`, the function's
   * revision with the most traffic. The leader gets the refusals with a status from 500 up and those of a
   * rate limit, separately from the revision's own results. Other refusals, such as a scanner's 401s, would
   * only dilute the function's error rate.
   */
  refused(main: RevisionId, status: number, ms: number, nowMs: number): void {
    const metered = this.#touch(main, nowMs);
    metered.totals.addStatus(status);
    if (status < 500 && status !== RATE_LIMITED) return;
    const increment = metered.increment ?? this.#begin(main, metered);
    const refusals = (increment.refusals ??= { latencies: new Map(), errors: 0, rateLimited: 0 });
    if (status === RATE_LIMITED) {
      metered.totals.rateLimited++;
      refusals.rateLimited++;
      return;
    }
    metered.totals.addLatency(ms);
    addLatency(refusals.latencies, ms);
    refusals.errors++;
    increment.lastErrors++;
  }

  coldStart(revision: RevisionId, nowMs: number): void {
    const metered = this.#touch(revision, nowMs);
    metered.totals.coldStarts++;
    (metered.increment ?? this.#begin(revision, metered)).coldStarts++;
  }

  /** Removes and returns the oldest increments, until they reach the limits of a report. */
  take(nowMs: number): RequestCounts[] {
    this.#expire(nowMs);
    const taken: RequestCounts[] = [];
    let buckets = 0;
    for (const [revision, metered] of this.#unreported) {
      if (taken.length === limits.reportedRevisions || buckets >= limits.reportedBuckets) break;
      const { increment } = metered;
      this.#unreported.delete(revision);
      metered.increment = undefined;
      if (increment === undefined || nowMs - increment.sinceMs > STALE_MS) continue;
      const row = rowOf(revision, increment);
      taken.push(row);
      buckets += row.counts.length;
      if (row.visitors !== undefined) buckets += ROW_BUCKETS * (row.visitors.rows.length + 1);
      if (row.refusals !== undefined) buckets += ROW_BUCKETS + row.refusals.counts.length;
    }
    return taken;
  }

  /**
   * Brings {@link totals} up to date for a scrape.
   * @param busy the revisions with requests in flight or queued, which are not idle even if no request has
   * ended
   */
  refresh(busy: readonly RevisionId[], nowMs: number): void {
    for (const revision of busy) this.#touch(revision, nowMs);
    this.#expire(nowMs);
  }

  hasRecentRequests(revision: RevisionId): boolean {
    return this.#revisions.has(revision);
  }

  #touch(revision: RevisionId, nowMs: number): Metered {
    let metered = this.#revisions.get(revision);
    if (metered === undefined) {
      this.#expire(nowMs);
      metered = { totals: this.totals.shared, lastMs: nowMs, increment: undefined };
      this.#revisions.set(revision, metered);
    } else if (periodOf(nowMs) > periodOf(metered.lastMs)) {
      this.#revisions.delete(revision);
      this.#revisions.set(revision, metered);
    }
    if (metered.totals === this.totals.shared) metered.totals = this.totals.activate(revision);
    metered.lastMs = nowMs;
    return metered;
  }

  #begin(revision: RevisionId, metered: Metered): Increment {
    this.#unreported.set(revision, metered);
    metered.increment = {
      sinceMs: metered.lastMs,
      latencies: new Map(),
      requests: 0,
      errors: 0,
      abandoned: 0,
      declined: 0,
      coldStarts: 0,
      lastErrors: 0,
      visitors: undefined,
      refusals: undefined,
    };
    return metered.increment;
  }

  #expire(nowMs: number): void {
    if (nowMs - this.#expiredMs < EXPIRE_EVERY_MS) return;
    this.#expiredMs = nowMs;
    for (const [revision, { lastMs }] of this.#revisions) {
      // The revisions are ordered by the interval of `EXPIRE_EVERY_MS` in which they were last used, so all
      // later ones are recent too.
      if (periodOf(lastMs) > periodOf(nowMs - limits.seriesIdleMs)) break;
      if (nowMs - lastMs < limits.seriesIdleMs) continue;
      this.#revisions.delete(revision);
      this.#unreported.delete(revision);
      this.totals.deactivate(revision);
    }
  }
}

function rowOf(revision: RevisionId, increment: Increment): RequestCounts {
  const { requests, errors, abandoned, declined, coldStarts, lastErrors, visitors, refusals } = increment;
  return {
    revision,
    requests,
    errors,
    abandoned,
    declined,
    coldStarts,
    ...listsOf(increment.latencies),
    ...(lastErrors > 0 && { lastErrors }),
    ...(visitors && { visitors: visitors.counts() }),
    ...(refusals && {
      refusals: {
        errors: refusals.errors,
        rateLimited: refusals.rateLimited,
        ...listsOf(refusals.latencies),
      },
    }),
  };
}

function addLatency(histogram: Histogram, ms: number): void {
  const bucket = bucketOf(ms);
  histogram.set(bucket, (histogram.get(bucket) ?? 0) + 1);
}

const listsOf = (histogram: Histogram): Latencies => ({
  buckets: [...histogram.keys()],
  counts: [...histogram.values()],
});
const isDeclined = (status: number): boolean =>
  status >= 300 && status < CLIENT_LEFT && status !== NOT_MODIFIED;
const periodOf = (ms: number): number => Math.floor(ms / EXPIRE_EVERY_MS);
