/**
 * Decides whether a revision's queue serves its oldest or its newest request first, for revision-dispatch.ts.
 * This is adaptive LIFO (Ben Maurer, "Fail at Scale", ACM Queue 13(8), 2015). In a queue that is longer than
 * its callers' patience, each request reaches a sandbox just before its caller leaves, and none is served.
 *
 * A caller leaves when it disconnects before its response. The head is the oldest queued request. A queue
 * moves when one of its requests gets a slot, which is room in a sandbox.
 *
 *   QO1  The newest request goes first once callers have kept leaving the head of a moving queue for as long
 *        as each of them waited, or at many separate times. Less is no evidence: a closed page cancels its
 *        requests at once, and a queue behind one long request does not move.
 *   QO2  A request that has waited longer than those callers has a patient caller, and goes before all newer
 *        requests.
 *   QO3  The order of arrival returns when the queue is empty, or when no request has left it unserved for as
 *        long as those callers waited.
 */

/**
 * A caller left from the head if its wait and the head's differ by at most this factor (QO1). It may have
 * just got a slot.
 */
const NEAR_HEAD = 2;
/**
 * This many separate departures reverse the order (QO1). They are separate if they are too far apart for one
 * closed page, and the queue has moved: since the last one, or to give this caller its slot. Each slot that
 * is given out until the reversal is wasted.
 */
const SEPARATE = { count: 6, apartMs: 50 } as const;
/**
 * The margin on the patience in QO2, because callers with one timeout do not leave at exactly the same age.
 */
const PATIENCE_MARGIN = 1.2;

interface Departure {
  readonly arrivedMs: number;
  readonly hadSlot: boolean;
}

export class QueueOrder {
  /** The longest wait of the callers who have left. While it is 0, the order of arrival applies. */
  #patienceMs = 0;
  #leftMs = Number.NEGATIVE_INFINITY;
  /** When callers began to leave. The next fields count their separate departures since then (QO1). */
  #leavingSinceMs = 0;
  #separate = 0;
  #separateMs = 0;
  #hasMoved = false;

  /** Call this when a caller has left before its response. */
  onAbandoned({ arrivedMs, hadSlot }: Departure, headArrivedMs: number, nowMs: number): void {
    const waitedMs = nowMs - arrivedMs;
    const headWaitedMs = nowMs - headArrivedMs;
    if (waitedMs > NEAR_HEAD * headWaitedMs || headWaitedMs > NEAR_HEAD * waitedMs) return;
    if (!this.#isReversed(nowMs)) this.#patienceMs = 0;
    // After a pause without departures, the count begins anew. The pause may be a little shorter than the
    // wait, because a single caller may send its retry a moment before its first request is seen to end.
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

  /**
   * Call this when a queued request expires, which prolongs a reversal (QO3). An expiry counts like a
   * departure, because a request that carries its caller's deadline is rejected before that caller can leave.
   */
  onExpired(nowMs: number): void {
    if (this.#isReversed(nowMs)) this.#leftMs = nowMs;
  }

  onEmpty(): void {
    this.#patienceMs = 0;
  }

  /**
   * Whether the newest request goes next. That is so during a reversal, unless the head's caller has proved
   * patient (QO2).
   */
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
