/**
 * Counts the running asynchronous calls that other data planes have forwarded to this one. They do so for a
 * revision that this data plane owns, which means that it alone sends requests to the revision's sandboxes.
 * sandbox-attempt.ts adds and removes the calls. A stop of this data plane waits for them, as for its own
 * calls.
 */
export class ForwardedCalls {
  /**
   * Whether further calls are rejected. The sender returns such a call to the queue, without using an
   * attempt.
   */
  isClosed = false;
  /** The time at which each attempt reaches its timeout. */
  readonly #deadlines = new Map<object, number>();

  began(attempt: object, deadlineMs: number): void {
    this.#deadlines.set(attempt, deadlineMs);
  }

  ended(attempt: object): void {
    this.#deadlines.delete(attempt);
  }

  runningAt(nowMs: number): number {
    return [...this.#deadlines.values()].filter((deadlineMs) => deadlineMs > nowMs).length;
  }
}
