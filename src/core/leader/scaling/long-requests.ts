/**
 * Reviews the responses of a revision that is limited by CPU (CL4 of cpu-limit.ts). Long requests hardly move its queue.
 * If their callers wait, they need further sandboxes, or they would time out there. If their callers give up, they need
 * fewer: requests that share a core all finish too late.
 */
import type { RevisionNode } from '../nodes.ts';

/** It covers several reports of the data planes. */
const REVIEW_MS = 3_000;
/** A queue with a shorter timeout is reviewed sooner, and leaves no time to raise the scale in steps. */
const SHORT_QUEUE = { timeoutMs: 10_000, reviewMs: 1_000 } as const;
/** Callers must keep leaving for this long, without any response. */
const FUTILE_MS = 9_000;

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
  #futileMs = 0;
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
    const passedMs = nowMs - before.atMs;
    const isShort = node.spec.routing.queueTimeoutMs < SHORT_QUEUE.timeoutMs;
    if (passedMs < (isShort ? SHORT_QUEUE.reviewMs : REVIEW_MS)) return;
    const now = progressOf(node, nowMs);
    this.#reviewed = now;
    const haveLeft = now.abandoned > before.abandoned;
    this.#futileMs = haveLeft && now.responses === before.responses ? this.#futileMs + passedMs : 0;
    // Without a limit, the data planes' throttle lowers the number of requests that share a core.
    if (this.#futileMs >= FUTILE_MS && node.isLimited) {
      this.#cappedUntilMs = nowMs + node.spec.scaling.stableWindowMs;
      this.floor = 0;
    }
    if (haveLeft || this.isCapped(nowMs)) return;
    const isStalled = now.responses - before.responses < cores;
    if (!isStalled && !this.isLateBatch(node, before, now)) return;
    // If there is time, they only double, because requests that share a core all finish later.
    this.floor = isShort ? node.load : Math.min(node.load, 2 * Math.max(ready, this.floor));
  }

  /** Few requests arrive, and those that wait would miss the queue's timeout, but not the function's. */
  isLateBatch({ spec, requestsSinceMs = Infinity }: RevisionNode, before: Progress, now: Progress): boolean {
    const responses = now.responses - before.responses;
    const leftMs = (now.load * (now.atMs - before.atMs)) / responses;
    const isLate = now.atMs + leftMs - requestsSinceMs > spec.routing.queueTimeoutMs;
    return before.load - now.load >= responses / 2 && isLate && leftMs < spec.routing.timeoutMs;
  }
}
