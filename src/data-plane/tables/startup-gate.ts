/**
 * Makes requests wait after a restart, because the table file may lack changes that were acknowledged shortly
 * before or during the downtime. data-plane.ts closes the gate, and reception.ts queues requests at it. It
 * opens when a leader has confirmed the tables (confirmation.ts), or at a time limit, so that the data plane
 * also serves without a leader.
 */
import type { Clock, Timer } from '../../ports/system.ts';

export class StartupGate {
  readonly #clock: Clock;
  readonly #maxWaiting: number;
  #waiting: (() => void)[] | undefined;
  #timer: Timer | undefined;

  constructor(clock: Clock, maxWaiting: number) {
    this.#clock = clock;
    this.#maxWaiting = maxWaiting;
  }

  get isClosed(): boolean {
    return this.#waiting !== undefined;
  }

  /** Closes the gate. It opens again after `openAfterMs` at the latest. */
  close(openAfterMs: number): void {
    this.#waiting = [];
    this.#timer = this.#clock.after(openAfterMs, () => this.open());
  }

  /** Continues all waiting requests in order. */
  open(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    this.#timer?.cancel();
    for (const run of waiting) run();
  }

  /** Queues a request's continuation. Returns false if too many are waiting, or the gate is open. */
  wait(run: () => void): boolean {
    if (this.#waiting === undefined || this.#waiting.length >= this.#maxWaiting) return false;
    this.#waiting.push(run);
    return true;
  }
}
