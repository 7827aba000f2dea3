/**
 * A coarse histogram of durations, from a microsecond to an hour. Its percentiles are at most a tenth off.
 * The buckets are the same in all processes, so data planes report counts by bucket, and the leader adds them
 * up.
 */

/** The bounds of buckets grow by a factor of 2^(1/4). */
const BUCKETS_PER_DOUBLING = 4;
const LAST_BUCKET = 127;
/** At this total, all counts are halved, so that the latest durations have the most weight. */
const MOST_COUNTED = 10_000;

export function bucketOf(ms: number): number {
  const micros = ms * 1_000;
  return micros <= 1 ? 0 : Math.min(LAST_BUCKET, Math.round(Math.log2(micros) * BUCKETS_PER_DOUBLING));
}

export class Durations {
  readonly #counts = new Map<number, number>();
  readonly #mostCounted: number;
  #total = 0;

  constructor(mostCounted: number = MOST_COUNTED) {
    this.#mostCounted = mostCounted;
  }

  /** The approximate number of durations behind the percentiles. */
  get total(): number {
    return this.#total;
  }

  add(ms: number): void {
    this.addTo(bucketOf(ms), 1);
  }

  /** Adds the count of a bucket from another histogram's {@link entries}. */
  addTo(bucket: number, count: number): void {
    if (this.#total >= this.#mostCounted) this.#halve();
    const at = Math.min(bucket, LAST_BUCKET);
    this.#counts.set(at, (this.#counts.get(at) ?? 0) + count);
    this.#total += count;
  }

  /** Returns the buckets that are not empty, with their counts. */
  entries(): Iterable<readonly [bucket: number, count: number]> {
    return this.#counts;
  }

  /**
   * Returns a percentile in milliseconds, or 0 if there are no durations.
   * @param share 0.5 for the median
   */
  percentile(share: number): number {
    let left = share * this.#total;
    let last = 0;
    for (const [bucket, count] of [...this.#counts].sort(([a], [b]) => a - b)) {
      last = 2 ** (bucket / BUCKETS_PER_DOUBLING) / 1_000;
      left -= count;
      if (left <= 0) break;
    }
    return last;
  }

  #halve(): void {
    this.#total = 0;
    for (const [bucket, count] of this.#counts) {
      const half = Math.floor(count / 2);
      if (half === 0) this.#counts.delete(bucket);
      else this.#counts.set(bucket, half);
      this.#total += half;
    }
  }
}
