/**
 * A clock for timeouts that may be late. front.ts advances it once per sweep over all its connections, which
 * then check their timeouts against it. So a request needs no timer, and no reading of the system's clock,
 * for them.
 */
export class CoarseClock {
  readonly #stepMs: number;
  nowMs: number = performance.now();
  /** The `date` header of responses, as a whole line. */
  date = '';

  constructor(stepMs: number) {
    this.#stepMs = stepMs;
    this.tick();
  }

  tick(): void {
    this.nowMs = performance.now();
    this.date = `date: ${new Date().toUTCString()}\r\n`;
  }

  /**
   * Whether `limitMs` has passed since `sinceMs`. That time may have been one step old when it was noted, so
   * a step is added to avoid ending too early.
   */
  isOver(sinceMs: number, limitMs: number): boolean {
    return this.nowMs - sinceMs >= limitMs + this.#stepMs;
  }
}
