/**
 * A clock that advances in steps, for timeouts that may be a little late. front.ts advances it at a regular
 * interval, and then has all its connections check their timeouts against it. So the timeouts of a request
 * need no timer, and no reading of the system's clock.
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
   * Whether `limitMs` has passed since `sinceMs`, an earlier value of `nowMs`. That value may have been one
   * step old when it was read, so a step is added to avoid ending too early.
   */
  isOver(sinceMs: number, limitMs: number): boolean {
    return this.nowMs - sinceMs >= limitMs + this.#stepMs;
  }
}
