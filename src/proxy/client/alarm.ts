/** A timer that is set and cleared for every request. Moving one timer costs less than creating and removing one each time. */
export class Alarm {
  #timer: NodeJS.Timeout | undefined = undefined;
  #ms = 0;
  #run: (() => void) | undefined = undefined;

  /** It stays set after it has run. */
  get isSet(): boolean {
    return this.#run !== undefined;
  }

  /** Replaces an earlier setting. It does not keep the process alive. */
  set(ms: number, run: () => void): void {
    this.#run = run;
    if (this.#timer !== undefined && ms === this.#ms) return void this.#timer.refresh();
    clearTimeout(this.#timer);
    this.#ms = ms;
    this.#timer = setTimeout(this.#onTime, ms).unref();
  }

  clear(): void {
    this.#run = undefined;
  }

  /** Also removes the timer. */
  close(): void {
    this.clear();
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  readonly #onTime = (): void => this.#run?.();
}
