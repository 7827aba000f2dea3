/**
 * Detects that the cluster gets more cold starts than it can do. A data plane then refuses requests that
 * would cause another (data-plane/reception/arrival.ts). The time that the function itself takes to start
 * does not count. Like CoDel (RFC 8289), this looks at how long work waits and not at how much there is: a
 * burst or a change of leaders delays some starts, and an overload delays all of them.
 */

import type { ColdStart } from '../model/messages/timing.ts';
import { totalOf } from '../timing/cold-start.ts';

/** A cold start is late if it takes this long, not counting the start of the function itself. */
const LATE_MS = 500;
/** An overload begins when all starts have been late for this long. */
const LASTING_MS = 500;
/** Within `SHORTLY_MS` of an overload, this shorter time is enough. */
const AGAIN_MS = 100;
const SHORTLY_MS = 5_000;
/** After this long without a start there is no evidence of an overload, until the next start. */
const STALE_MS = 1_000;
/**
 * Fewer starts than this within {@link STALE_MS} are no overload, however late: a slow link or a lost worker
 * delays them.
 */
const MIN_STARTS = 10;
/**
 * With fewer new cold requests within {@link STALE_MS}, the late starts belong to a burst that is over.
 * Refusals would not shorten it.
 */
const MIN_ARRIVALS = 30;
/**
 * No overload is assumed for this long under a new leader. It reconstructs its state and reads the queue, and
 * its first starts may be late for that reason alone.
 */
const NEW_LEADER_MS = 5_000;

export class StartDelays {
  /** The time since which all starts have been late, or undefined if the last one was not. */
  #lateSinceMs: number | undefined = undefined;
  #startedMs = Number.NEGATIVE_INFINITY;
  /** The times of the last {@link MIN_STARTS} starts, oldest first. */
  readonly #recentMs: number[] = Array.from({ length: MIN_STARTS }, () => Number.NEGATIVE_INFINITY);
  /** The arrival times of the last {@link MIN_ARRIVALS} cold requests, oldest first. */
  readonly #arrivalsMs: number[] = Array.from({ length: MIN_ARRIVALS }, () => Number.NEGATIVE_INFINITY);
  #overloadedMs = Number.NEGATIVE_INFINITY;
  #graceUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * Call this for a new leader, under which no overload is assumed for a while. That does not apply after a
   * recent overload, which may have caused the election.
   */
  onLeader(nowMs: number): void {
    if (nowMs - this.#overloadedMs >= SHORTLY_MS) this.#graceUntilMs = nowMs + NEW_LEADER_MS;
  }

  /** Call this with the durations of a completed cold start, which are in microseconds. */
  started(coldStart: ColdStart, nowMs: number): void {
    this.#startedMs = nowMs;
    this.#recentMs.shift();
    this.#recentMs.push(nowMs);
    const delayMs = (totalOf(coldStart) - coldStart.start) / 1_000;
    if (delayMs < LATE_MS) this.#lateSinceMs = undefined;
    else this.#lateSinceMs ??= nowMs;
  }

  /** Whether to accept a request that would cause a cold start. Call this once for each such request. */
  admits(nowMs: number): boolean {
    const earlierMs = this.#arrivalsMs.shift() ?? 0;
    this.#arrivalsMs.push(nowMs);
    return nowMs - earlierMs > STALE_MS || !this.isOverloaded(nowMs);
  }

  isOverloaded(nowMs: number): boolean {
    if (nowMs < this.#graceUntilMs) return false;
    if (this.#lateSinceMs === undefined || nowMs - this.#startedMs > STALE_MS) return false;
    if (this.#startedMs - (this.#recentMs[0] ?? 0) > STALE_MS) return false;
    const lastingMs = nowMs - this.#overloadedMs < SHORTLY_MS ? AGAIN_MS : LASTING_MS;
    if (this.#startedMs - this.#lateSinceMs < lastingMs) return false;
    this.#overloadedMs = nowMs;
    return true;
  }
}
