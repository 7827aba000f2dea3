/**
 * Corrects the CPU limit (cpu-limit.ts) for requests that compute for many seconds. When a revision uses all
 * cores, its workers hold further starts back, and its requests queue. That suits short requests. Long ones
 * hardly move the queue, and the best reaction then depends on the callers:
 *
 * - If they wait, each needs a sandbox, or it would time out in the queue. So `floor` rises, and starts up to
 *   that scale are not postponed. This happens if a review finds fewer responses than cores, or a batch that
 *   would outlast `queueTimeout`. It does not if eight callers, or a fifth of them, have given up since the
 *   last review. A start takes only one request out of the queue, so both findings need requests that take
 *   about as long as a start, or longer.
 * - If they give up, fewer sandboxes are better, because requests that share a core all finish too late.
 *   After nine seconds of that without any response, a revision with a concurrency limit is capped at one
 *   sandbox per core, for one window of the autoscaler (`stableWindow`).
 *
 * Each revision with a CPU limit has one `LongRequests`. cpu-limit.ts calls `review` before each decision,
 * and reads the results.
 */
import type { RevisionNode } from '../nodes.ts';

/** Fewer abandoned requests than this may come from impatient callers, and do not prove an overload. */
const FEW_ABANDONED = 8;
/** The time between two reviews covers several reports of the data planes, and two starts. */
const REVIEW = { leastMs: 3_000, starts: 2 } as const;
/** The duration of a start includes waits, so a batch's requests may be shorter by this factor. */
const START_MARGIN = 2;
/**
 * A queue is reviewed at least this many times within its timeout. The floor does not rise if callers give up
 * so fast that all would be gone within as many reviews.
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

/** Returns the duration of the quickest start among the revision's sandboxes, or 0 if none is known. */
function startMsOf({ placed }: RevisionNode): number {
  const known = Array.from(placed, ({ bootMs }) => bootMs).filter((ms) => ms > 0);
  return known.length === 0 ? 0 : Math.min(...known);
}

/** The reviews of one revision's progress, and their results. */
export class LongRequests {
  /** The scale up to which the revision's starts must not be postponed. */
  floor = 0;
  /** Whether the last review found open requests, and fewer responses than cores. */
  isStalled = false;
  #reviewed: Progress;
  #futileMs = 0;
  #cappedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(node: RevisionNode, nowMs: number) {
    this.#reviewed = progressOf(node, nowMs);
  }

  /** Whether the revision should have only one sandbox for each core. */
  isCapped(nowMs: number): boolean {
    return nowMs < this.#cappedUntilMs;
  }

  /**
   * Compares the totals with those of the last review, if one is due.
   * @param cores of the workers whose CPU the revision uses up
   * @param waitedMs the age of its oldest queued request
   */
  review(node: RevisionNode, cores: number, waitedMs: number, nowMs: number): void {
    const before = this.#reviewed;
    const passedMs = nowMs - before.atMs;
    const startMs = startMsOf(node);
    const reviewMs = Math.max(REVIEW.leastMs, REVIEW.starts * startMs);
    if (passedMs < Math.min(reviewMs, node.spec.routing.queueTimeoutMs / REVIEWS)) return;
    const now = progressOf(node, nowMs);
    this.#reviewed = now;
    const left = now.abandoned - before.abandoned;
    this.#futileMs = left > 0 && now.responses === before.responses ? this.#futileMs + passedMs : 0;
    // A revision without a concurrency limit needs no cap: the data planes' throttle lowers the number of
    // requests that share a core.
    if (this.#futileMs >= FUTILE_MS && node.isLimited) {
      this.#cappedUntilMs = nowMs + node.spec.scaling.stableWindowMs;
      this.floor = 0;
    }
    this.isStalled = now.load > 0 && now.responses - before.responses < cores;
    // A few impatient visitors must not stop the scale that a batch beside them needs.
    if (left >= Math.min(FEW_ABANDONED, now.load / REVIEWS) || this.isCapped(nowMs)) return;
    const requestMs = (cores * passedMs) / (now.responses - before.responses);
    if (!this.isStalled && startMs > START_MARGIN * requestMs) return;
    // This floor only permits starts, and the autoscaler asks for no more than the load. It is twice the
    // load, to leave room for cheap requests that arrive before the next review.
    if (this.isStalled || this.isLateBatch(node, waitedMs, before, now)) this.floor = 2 * now.load;
  }

  /**
   * Whether a batch is being worked off too slowly: few new requests arrive, and at the present rate the last
   * one would miss the queue's timeout, but not the function's.
   */
  isLateBatch(
    { spec, requestsSinceMs }: RevisionNode,
    waitedMs: number,
    before: Progress,
    now: Progress,
  ): boolean {
    const responses = now.responses - before.responses;
    const leftMs = (now.load * (now.atMs - before.atMs)) / responses;
    const isLate = requestsSinceMs !== undefined && waitedMs + leftMs > spec.routing.queueTimeoutMs;
    const workedOff = before.load - now.load - (now.abandoned - before.abandoned);
    return workedOff >= responses / 2 && isLate && leftMs < spec.routing.timeoutMs;
  }
}
