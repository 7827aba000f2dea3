/** Time for timeouts that may be late: read once per sweep over all connections, so that a request needs neither a timer nor the time. */
export class CoarseClock {
  readonly #stepMs: number;
  nowMs: number = performance.now();
  /** As a header line. */
  date = '';

  constructor(stepMs: number) {
    this.#stepMs = stepMs;
    this.tick();
  }

  tick(): void {
    this.nowMs = performance.now();
    this.date = `date: ${new Date().toUTCString()}\r\n`;
  }

  /** Never too early: what is noted may be as old as one step. */
  isOver(sinceMs: number, limitMs: number): boolean {
    return this.nowMs - sinceMs >= limitMs + this.#stepMs;
  }
}
