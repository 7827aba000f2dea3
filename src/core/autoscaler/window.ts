/**
 * Averages a revision's load (its concurrent requests) over the stable window and the shorter panic window,
 * for revision-scaler.ts. As in Knative, time is divided into buckets. An average is the mean of the buckets'
 * means, over the part of the window in which anything was observed.
 *
 *   WN1  A load applies until another is observed, and within a bucket it is weighted by time. So a burst of
 *        reports counts no more than a single one, and no report is needed to keep an average true.
 *   WN2  A window that has observed nothing but zero takes no memory, and one that was restarted averages
 *        over later observations alone.
 */
import { assert } from '../../lib/assert.ts';
import { limits } from '../../lib/limits.ts';

export interface WindowSpans {
  readonly stableMs: number;
  /** This must not exceed `stableMs`. */
  readonly panicMs: number;
}

/**
 * Knative truncates averages to six digits, so that rounding never lifts a sum of fractions above the whole.
 */
const DIGITS = 1e6;

const FINEST_BUCKET_MS = 100;
const BUCKET_MS = 1_000;
const FEWEST_BUCKETS = 60;

/**
 * Returns the width of a bucket. It is a second as in Knative, less for windows below a minute, and more if
 * the window would have too many buckets.
 */
export function bucketMsOf(stableMs: number): number {
  const fine = Math.min(BUCKET_MS, Math.max(FINEST_BUCKET_MS, stableMs / FEWEST_BUCKETS));
  return Math.max(fine, stableMs / limits.windowBuckets);
}

export class ConcurrencyWindow {
  #bucketMs: number;
  #stableBuckets: number;
  #panicBuckets: number;
  /**
   * The means of the closed buckets, by number modulo their count. It is undefined while all of them are zero
   * (WN2).
   */
  #closed: Float64Array | undefined;
  /**
   * The sums over the closed buckets within the windows. They are computed anew when a bucket closes, because
   * running sums would drift.
   */
  #stableSum = 0;
  #panicSum = 0;
  /** The numbers of the first observation's bucket, and of the open one. */
  #first: number = Number.NaN;
  #open: number = Number.NaN;
  #openSinceMs = 0;
  /** The load times milliseconds, in the open bucket up to `#atMs`. */
  #openArea = 0;
  #atMs = 0;
  #load = 0;
  #loadedUntilMs = 0;

  constructor(spans: WindowSpans) {
    this.#bucketMs = bucketMsOf(spans.stableMs);
    this.#stableBuckets = bucketsIn(spans.stableMs, this.#bucketMs);
    this.#panicBuckets = bucketsIn(spans.panicMs, this.#bucketMs);
    assert(spans.panicMs > 0 && spans.panicMs <= spans.stableMs, 'a panic window is part of the stable one');
  }

  /** The last observation. */
  get load(): number {
    return this.#load;
  }

  /** Records the load that applies from now on. */
  observe(nowMs: number, load: number): void {
    this.advance(nowMs);
    if (Number.isNaN(this.#first)) {
      this.#first = Math.floor(nowMs / this.#bucketMs);
      this.#open = this.#first;
      this.#openSinceMs = nowMs;
      this.#atMs = nowMs;
    }
    this.#load = load;
  }

  /** Moves the window to the present time. Call this before averages are read. */
  advance(nowMs: number): void {
    if (Number.isNaN(this.#first) || nowMs <= this.#atMs) return;
    const open = Math.floor(nowMs / this.#bucketMs);
    if (open > this.#open) this.#roll(open);
    this.#openArea += this.#load * (nowMs - this.#atMs);
    this.#atMs = nowMs;
    if (this.#load > 0) this.#loadedUntilMs = nowMs;
  }

  /** When the last bucket with load leaves the stable window. */
  get emptyMs(): number {
    return (Math.ceil(this.#loadedUntilMs / this.#bucketMs) - 1 + this.#stableBuckets) * this.#bucketMs;
  }

  /** Closes the open bucket and those up to `open`, in which the load did not change. */
  #roll(open: number): void {
    const endMs = (this.#open + 1) * this.#bucketMs;
    this.#openArea += this.#load * (endMs - this.#atMs);
    this.#close(this.#open, this.#openArea / (endMs - this.#openSinceMs));
    for (let n = Math.max(this.#open + 1, open - this.#stableBuckets); n < open; n++)
      this.#close(n, this.#load);
    this.#open = open;
    this.#openSinceMs = open * this.#bucketMs;
    this.#openArea = 0;
    this.#atMs = this.#openSinceMs;
    this.#addUp();
  }

  #close(bucket: number, mean: number): void {
    if (this.#closed === undefined) {
      if (mean === 0) return;
      this.#closed = new Float64Array(this.#stableBuckets);
    }
    this.#closed[bucket % this.#stableBuckets] = mean;
  }

  /** Computes the sums of both windows, and frees the buckets if all are zero (WN2). */
  #addUp(): void {
    this.#stableSum = 0;
    this.#panicSum = 0;
    if (this.#closed === undefined) return;
    const oldest = Math.max(this.#first, this.#open - this.#stableBuckets + 1);
    const panicFrom = this.#open - this.#panicBuckets + 1;
    for (let n = oldest; n < this.#open; n++) {
      const mean = this.#closed[n % this.#stableBuckets] ?? 0;
      this.#stableSum += mean;
      if (n >= panicFrom) this.#panicSum += mean;
    }
    if (this.#stableSum === 0) this.#closed = undefined;
  }

  /** The average as of the last `advance` or `observe`. It is 0 if nothing was observed. */
  get stableAverage(): number {
    return this.#average(this.#stableSum, this.#stableBuckets);
  }

  get panicAverage(): number {
    return this.#average(this.#panicSum, this.#panicBuckets);
  }

  #average(closed: number, buckets: number): number {
    if (Number.isNaN(this.#first)) return 0;
    const openMs = this.#atMs - this.#openSinceMs;
    const open = openMs > 0 ? this.#openArea / openMs : this.#load;
    const average = (closed + open) / Math.min(buckets, this.#open - this.#first + 1);
    return Math.floor(average * DIGITS) / DIGITS;
  }

  /** Forgets the history, so that the next observation is the first. */
  restart(): void {
    this.#first = Number.NaN;
    this.#closed = undefined;
    this.#stableSum = 0;
    this.#panicSum = 0;
    this.#openArea = 0;
  }
}

function bucketsIn(spanMs: number, bucketMs: number): number {
  return Math.max(1, Math.round(spanMs / bucketMs));
}
