/** The time at which a call and its retries give up. It may be renewed while the call is open. */
export class Deadline {
  readonly timeoutMs: number;
  #atMs: number;

  constructor(timeoutMs: number) {
    this.timeoutMs = timeoutMs;
    this.#atMs = performance.now() + timeoutMs;
  }

  /** Negative once the deadline has passed. */
  get leftMs(): number {
    return this.#atMs - performance.now();
  }

  /** Gives the call its whole timeout again. */
  renew(): void {
    this.#atMs = performance.now() + this.timeoutMs;
  }

  /** Calls `expire` when the deadline passes. Returns a function that cancels that. */
  watch(expire: () => void): () => void {
    const check = (): void => {
      if (this.leftMs > 0) timer = setTimeout(check, this.leftMs);
      else expire();
    };
    let timer = setTimeout(check, Math.max(0, this.leftMs));
    return () => clearTimeout(timer);
  }
}
