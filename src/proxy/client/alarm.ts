/**
 * A reusable timer for the timeouts of one connection (h1-connection.ts), which are set and cleared for every
 * request. Moving one timer costs less than creating and removing one each time.
 */
export class Alarm {
  #timer: NodeJS.Timeout | undefined = undefined;
  #ms = 0;
  #run: (() => void) | undefined = undefined;

  /** Whether the alarm was set and not cleared since. It also stays set after it has run. */
  get isSet(): boolean {
    return this.#run !== undefined;
  }

  /** Calls `run` after `ms`, and replaces any earlier setting. The timer does not keep the process alive. */
  set(ms: number, run: () => void): void {
    this.#run = run;
    if (this.#timer !== undefined && ms === this.#ms) return void this.#timer.refresh();
    clearTimeout(this.#timer);
    this.#ms = ms;
    this.#timer = setTimeout(this.#onTime, ms).unref();
  }

  /** Cancels the call. The timer stays, so that the next `set` can reuse it. */
  clear(): void {
    this.#run = undefined;
  }

  /** Cancels the call, and also removes the timer. */
  close(): void {
    this.clear();
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  readonly #onTime = (): void => this.#run?.();
}
