/**
 * Reviews the responses of a revision that is limited by CPU (CL4 of cpu-limit.ts). Long requests hardly move its queue.
 * If their callers wait, they need further sandboxes, or they would time out there. If their callers give up, they need
 * fewer: requests that share a core all finish too late.
 */
import type { RevisionNode } from '../nodes.ts';

/** It covers several reports of the data planes. */
const REVIEW_MS = 3_000;
/** Callers must keep leaving for this many reviews, without any response. */
const FUTILE_REVIEWS = 3;

/** The totals of a revision's requests at one time. */
interface Progress {
  readonly atMs: number;
  readonly responses: number;
  readonly abandoned: number;
  readonly load: number;
}

function progressOf({ history, load }: RevisionNode, atMs: number): Progress {
  const { requests = 0, abandoned = 0 } = history ?? {};
  return { atMs, responses: requests - abandoned, abandoned, load };
}

export class LongRequests {
  /** The scale that they need. */
  floor = 0;
  #reviewed: Progress;
  #futileReviews = 0;
  #cappedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(node: RevisionNode, nowMs: number) {
    this.#reviewed = progressOf(node, nowMs);
  }

  /** Whether it should have only one sandbox for each core. */
  isCapped(nowMs: number): boolean {
    return nowMs < this.#cappedUntilMs;
  }

  /** @param cores of the workers that the revision saturates */
  review(node: RevisionNode, ready: number, cores: number, nowMs: number): void {
    const before = this.#reviewed;
    if (nowMs - before.atMs < REVIEW_MS) return;
    const now = progressOf(node, nowMs);
    this.#reviewed = now;
    const haveLeft = now.abandoned > before.abandoned;
    this.#futileReviews = haveLeft && now.responses === before.responses ? this.#futileReviews + 1 : 0;
    // Without a limit, the data planes' throttle lowers the number of requests that share a core.
    if (this.#futileReviews >= FUTILE_REVIEWS && node.isLimited) {
      this.#cappedUntilMs = nowMs + node.spec.scaling.stableWindowMs;
      this.floor = 0;
    }
    if (haveLeft || this.isCapped(nowMs)) return;
    const isStalled = now.responses - before.responses < cores;
    // They only double, because requests that share a core all finish later.
    if (isStalled || this.isLateBatch(node, before, now))
      this.floor = Math.min(node.load, 2 * Math.max(ready, this.floor));
  }

  /** Few requests arrive, and those that wait would miss the queue's timeout, but not the function's. */
  isLateBatch({ spec, requestsSinceMs = Infinity }: RevisionNode, before: Progress, now: Progress): boolean {
    const responses = now.responses - before.responses;
    const leftMs = (now.load * (now.atMs - before.atMs)) / responses;
    const isLate = now.atMs + leftMs - requestsSinceMs > spec.routing.queueTimeoutMs;
    return before.load - now.load >= responses / 2 && isLate && leftMs < spec.routing.timeoutMs;
  }
}
