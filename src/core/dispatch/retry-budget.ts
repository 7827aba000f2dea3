/** In tenths of a retry: whole numbers have no rounding errors. */
const RETRY = 10;
const FULL = 10 * RETRY;

/**
 * Limits retries of requests that a sandbox may have seen to a tenth of the revision's requests and a reserve of ten, so that retries do not
 * overload sandboxes that all fail. It starts full, as gRPC's retry throttling does: a dying sandbox loses several requests at once, also of a new
 * revision.
 */
export class RetryBudget {
  #tenths: number = FULL;

  /** Each first attempt adds a tenth of a retry. */
  deposit(): void {
    if (this.#tenths < FULL) this.#tenths++;
  }

  withdraw(): boolean {
    if (this.#tenths < RETRY) return false;
    this.#tenths -= RETRY;
    return true;
  }
}
