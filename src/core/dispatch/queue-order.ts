/**
 * Adaptive LIFO (Ben Maurer, "Fail at Scale", ACM Queue 13(8), 2015). In a queue that is longer than its callers' patience, each request
 * reaches a slot just before its caller leaves, and none is served.
 *
 *   QO1  the newest request goes first once callers have kept leaving the head of a moving queue for as long as each of
 *        them waited, or at many separate times. A closed page cancels its requests at once, and a queue behind one long request does not move;
 *   QO2  a request that has waited longer than those callers has a patient one, and goes before all newer requests;
 *   QO3  the order of arrival returns when the queue is empty, or no request has left it unserved for as long as those callers waited.
 */

/** QO1: a caller left from the head if its wait and the head's differ by less than this factor. It may have just got a slot. */
const NEAR_HEAD = 2;
/**
 * QO1: departures are separate if they are too far apart for one closed page, and the queue has moved: since the last one, or to give
 * this caller its slot. Each slot that is given out until the reversal is wasted.
 */
const SEPARATE = { count: 6, apartMs: 50 } as const;
/** QO2: callers with one timeout do not leave at exactly the same age. */
const PATIENCE_MARGIN = 1.2;

interface Departure {
  readonly arrivedMs: number;
  readonly hadSlot: boolean;
}

export class QueueOrder {
  /** The longest wait of the callers who have left. 0: the order of arrival applies. */
  #patienceMs = 0;
  #leftMs = Number.NEGATIVE_INFINITY;
  /** QO1: when callers began to leave, and their separate departures since. */
  #leavingSinceMs = 0;
  #separate = 0;
  #separateMs = 0;
  #hasMoved = false;

  /** A caller has left before its response. */
  onAbandoned({ arrivedMs, hadSlot }: Departure, headArrivedMs: number, nowMs: number): void {
    const waitedMs = nowMs - arrivedMs;
    const headWaitedMs = nowMs - headArrivedMs;
    if (waitedMs > NEAR_HEAD * headWaitedMs || headWaitedMs > NEAR_HEAD * waitedMs) return;
    if (!this.#isReversed(nowMs)) this.#patienceMs = 0;
    // A single caller may send its retry a moment before its first request is seen to end.
    if (this.#patienceMs === 0 && nowMs - this.#leftMs >= waitedMs / PATIENCE_MARGIN) {
      this.#leavingSinceMs = this.#separateMs = nowMs;
      this.#separate = 0;
      this.#hasMoved = false;
    }
    if ((this.#hasMoved || hadSlot) && nowMs - this.#separateMs >= SEPARATE.apartMs) {
      this.#separate++;
      this.#separateMs = nowMs;
      this.#hasMoved = false;
    }
    const hasLasted = this.#separate > 0 && nowMs - this.#leavingSinceMs >= waitedMs;
    if (hasLasted || this.#separate >= SEPARATE.count)
      this.#patienceMs = Math.max(this.#patienceMs, waitedMs);
    this.#leftMs = nowMs;
  }

  onDispatched(): void {
    this.#hasMoved = true;
  }

  /** QO3. A request with its caller's deadline is rejected before that caller leaves. */
  onExpired(nowMs: number): void {
    if (this.#isReversed(nowMs)) this.#leftMs = nowMs;
  }

  onEmpty(): void {
    this.#patienceMs = 0;
  }

  isNewestFirst(head: { readonly arrivedMs: number; readonly deadlineMs: number }, nowMs: number): boolean {
    // QO2 must apply before the head times out.
    const halfwayMs = (this.#patienceMs + head.deadlineMs - head.arrivedMs) / 2;
    const patientMs = Math.min(PATIENCE_MARGIN * this.#patienceMs, halfwayMs);
    return this.#isReversed(nowMs) && nowMs - head.arrivedMs < patientMs;
  }

  #isReversed(nowMs: number): boolean {
    return nowMs - this.#leftMs < this.#patienceMs;
  }
}
