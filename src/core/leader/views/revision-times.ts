/**
 * The latencies of one revision's requests, for the view of its scale (reason.ts). It keeps two histograms.
 * `warm` has the time to the response's head for requests that found a sandbox. `cold` has the time that
 * requests waited for a sandbox to start. The latest cold start is also kept with its stages.
 *
 * Data planes measure the times, and activity.ts passes each report to `add`. Nothing is stored, so the
 * figures begin anew with each leader.
 */
import type { ColdStart, RevisionTimes } from '../../model/messages/timing.ts';
import { totalOf } from '../../timing/cold-start.ts';
import { Durations } from '../../timing/durations.ts';
import type { PercentilesView, TimesView } from '../types.ts';

/** The histograms of one revision in this term. */
export class TimesOfRevision {
  readonly #warm = new Durations();
  readonly #cold = new Durations();
  #last: { readonly coldStart: ColdStart; readonly atMs: number } | undefined = undefined;

  /** Adds one data plane's report: its counts of warm requests by bucket, and at most one cold start. */
  add({ buckets, counts, coldStart }: RevisionTimes, nowMs: number): void {
    for (const [i, bucket] of buckets.entries()) this.#warm.addTo(bucket, counts[i] ?? 0);
    if (coldStart === undefined) return;
    this.#cold.add(totalOf(coldStart) / 1_000);
    this.#last = { coldStart, atMs: nowMs };
  }

  /** Returns the median and the 99th percentile of both kinds, and the latest cold start. */
  view(nowMs: number): TimesView {
    return {
      warm: percentiles(this.#warm),
      cold: percentiles(this.#cold),
      lastColdStart: this.#last && { coldStart: this.#last.coldStart, msAgo: nowMs - this.#last.atMs },
    };
  }
}

function percentiles(durations: Durations): PercentilesView | undefined {
  const { total } = durations;
  if (total === 0) return undefined;
  return { p50Ms: durations.percentile(0.5), p99Ms: durations.percentile(0.99), requests: total };
}
