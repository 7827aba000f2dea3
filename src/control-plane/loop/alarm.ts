/**
 * One timer for a deadline that moves, as those of Raft and of the leader do. Only an earlier deadline
 * replaces the timer. So it may fire before the present deadline, and its owner then sets it again.
 */
import type { Clock, Timer } from '../../ports/system.ts';

/**
 * This is added to each delay, because Node's timers count whole milliseconds, and would often fire just
 * before the deadline.
 */
const ROUNDING_MS = 1;

export class Alarm {
  readonly #clock: Clock;
  readonly #ring: () => void;
  #timer: Timer | undefined;
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, ring: () => void) {
    this.#clock = clock;
    this.#ring = ring;
  }

  /** Makes the alarm ring at `dueMs`, unless it is set for an earlier time. */
  set(dueMs: number): void {
    if (dueMs >= this.#dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    this.#timer = this.#clock.after(Math.max(0, Math.ceil(dueMs - this.#clock.now())) + ROUNDING_MS, () => {
      this.#dueMs = Number.POSITIVE_INFINITY;
      this.#ring();
    });
  }

  /** Stops the alarm for good, so that later calls of `set` do nothing. */
  stop(): void {
    this.#timer?.cancel();
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }
}
