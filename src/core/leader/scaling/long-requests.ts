/**
 * Reviews the responses of a revision that is limited by CPU (CL4 of cpu-limit.ts). Long requests hardly move its queue.
 * If their callers wait, they need further sandboxes, or they would time out there. If their callers give up, they need
 * fewer: requests that share a core all finish too late.
 */
import { SMALL_SCALE } from '../../worker/revision-cpu.ts';
import type { RevisionNode } from '../nodes.ts';

/** It covers several reports of the data planes. */
const REVIEW_MS = 3_000;
/**
 * A queue is reviewed at least this often within its timeout. Its callers count as impatient if, at their present
 * rate, all of them would leave within as many reviews.
 */
const REVIEWS = 5;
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
  /** The last review found open requests, and hardly any response. */
  isStalled = false;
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
  review(node: RevisionNode, cores: number, nowMs: number): void {
    const before = this.#reviewed;
    const passedMs = nowMs - before.atMs;
    if (passedMs < Math.min(REVIEW_MS, node.spec.routing.queueTimeoutMs / REVIEWS)) return;
    const now = progressOf(node, nowMs);
    this.#reviewed = now;
    const left = now.abandoned - before.abandoned;
    this.#futileMs = left > 0 && now.responses === before.responses ? this.#futileMs + passedMs : 0;
    // Without a limit, the data planes' throttle lowers the number of requests that share a core.
    if (this.#futileMs >= FUTILE_MS && node.isLimited) {
      this.#cappedUntilMs = nowMs + node.spec.scaling.stableWindowMs;
      this.floor = 0;
    }
    this.isStalled = now.load > 0 && now.responses - before.responses < cores;
    // A few impatient visitors must not stop the scale that a batch beside them needs.
    if (left >= Math.min(SMALL_SCALE, now.load / REVIEWS) || this.isCapped(nowMs)) return;
    // The autoscaler asks for no more than the load. The rest is for cheap requests that arrive before the next review.
    if (this.isStalled || this.isLateBatch(node, before, now)) this.floor = 2 * now.load;
  }

  /** Few requests arrive, and those that wait would miss the queue's timeout, but not the function's. */
  isLateBatch({ spec, requestsSinceMs = Infinity }: RevisionNode, before: Progress, now: Progress): boolean {
    const responses = now.responses - before.responses;
    const leftMs = (now.load * (now.atMs - before.atMs)) / responses;
    const isLate = now.atMs + leftMs - requestsSinceMs > spec.routing.queueTimeoutMs;
    const workedOff = before.load - now.load - (now.abandoned - before.abandoned);
    return workedOff >= responses / 2 && isLate && leftMs < spec.routing.timeoutMs;
  }
}
