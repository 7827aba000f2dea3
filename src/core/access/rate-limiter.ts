/**
 * The token buckets by which one data plane enforces the setting `rateLimit` (rate-limits.ts calls it). A
 * bucket is stored as the time at which it is full again (GCRA). Its subject is a caller, or empty for a
 * whole function. Data planes exchange their usage, so that the limit applies to the cluster.
 *
 *   RB1  Each data plane has the whole limit, and subtracts the requests that the others have admitted. So
 *        its share follows the traffic.
 *   RB2  Requests that several data planes admitted at the same time become a debt, which later requests
 *        repay.
 *   RB3  Callers cannot evict the bucket of a whole function.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { RateLimit, RateUsage } from '../model/functions/access.ts';
import { RecentMap } from './recent-map.ts';

/**
 * A bucket's debt (RB2) takes at most one window of the limit to repay, or this time if that is longer. The
 * debt needs a bound because a data plane that was paused receives much old usage at once.
 */
const DEBT_MS = 5_000;
/** This tolerance absorbs rounding errors, which would refuse the last request of a burst. */
const ROUNDING = 0.01;

interface Bucket {
  readonly uid: FunctionUid;
  readonly subject: string;
  readonly requests: number;
  readonly windowMs: number;
  fullAtMs: number;
  /** The requests that were admitted here, and that the other data planes have not been sent yet. */
  unreported: number;
}

export class RateLimiter {
  // There are two maps, so that many callers cannot evict the bucket of a whole function (RB3).
  readonly #ofFunctions = new RecentMap<FunctionUid, Bucket>(2 * limits.functions);
  readonly #ofCallers = new RecentMap<string, Bucket>(limits.rateBuckets);
  #unreported: Bucket[] = [];

  get size(): number {
    return this.#ofFunctions.size + this.#ofCallers.size;
  }

  /**
   * Counts a request. Returns 0 if it is admitted, and otherwise the milliseconds until a request will be.
   */
  take(uid: FunctionUid, subject: string, limit: RateLimit, nowMs: number): number {
    const bucket = this.#bucket(uid, subject, limit);
    const stepMs = limit.windowMs / limit.requests;
    const fullAtMs = Math.max(bucket.fullAtMs, nowMs) + stepMs;
    const waitMs = fullAtMs - nowMs - limit.windowMs;
    if (waitMs > Math.min(stepMs, 1) * ROUNDING) return waitMs;
    bucket.fullAtMs = fullAtMs;
    if (bucket.unreported++ === 0) this.#unreported.push(bucket);
    return 0;
  }

  /** Subtracts the usage of another data plane (RB1). */
  subtract({ uid, subject, count }: RateUsage, limit: RateLimit, nowMs: number): void {
    const { windowMs, requests } = limit;
    const bucket = this.#bucket(uid, subject, limit);
    const fullAtMs = Math.max(bucket.fullAtMs, nowMs) + (count * windowMs) / requests;
    bucket.fullAtMs = Math.min(fullAtMs, nowMs + windowMs + Math.max(windowMs, DEBT_MS));
  }

  /** Returns the usage since the last call. If there are too many buckets, the least used are left out. */
  takeUsage(): RateUsage[] {
    const usage = this.#unreported.map(({ uid, subject, unreported }) => ({
      uid,
      subject,
      count: unreported,
    }));
    for (const bucket of this.#unreported) bucket.unreported = 0;
    this.#unreported = [];
    if (usage.length <= limits.rateUsageRows) return usage;
    return usage.sort((a, b) => b.count - a.count).slice(0, limits.rateUsageRows);
  }

  /** Finds or creates a bucket. If the limit has changed, a new, full bucket replaces the old one. */
  #bucket(uid: FunctionUid, subject: string, { requests, windowMs }: RateLimit): Bucket {
    const key = subject === '' ? undefined : `${uid} ${subject}`;
    const known = key === undefined ? this.#ofFunctions.get(uid) : this.#ofCallers.get(key);
    if (known?.requests === requests && known.windowMs === windowMs) return known;
    const bucket = { uid, subject, requests, windowMs, fullAtMs: Number.NEGATIVE_INFINITY, unreported: 0 };
    if (key === undefined) this.#ofFunctions.set(uid, bucket);
    else this.#ofCallers.set(key, bucket);
    return bucket;
  }
}
