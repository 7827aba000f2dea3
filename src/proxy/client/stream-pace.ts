/**
 * Synchronous servers, such as gunicorn, do not read while they send a stream. They learn that its caller has left only when a write fails.
 * So their connection is reset, and the pace of the stream says by when they will have noticed.
 */

/** Time for the server to close its side, or to finish, after which the end of the request is certain. */
const PATIENCE_MS = 1_000;
const MARGIN_MS = 100;

export class StreamPace {
  #lastMs: number = performance.now();
  #longestPauseMs = 0;
  #leftMs: number = Number.POSITIVE_INFINITY;

  onBytes(): void {
    const nowMs = performance.now();
    this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }

  onCallerLeft(): void {
    this.#leftMs = performance.now();
  }

  /** It goes on sending to a caller that has left. */
  get ignoresLeaving(): boolean {
    return this.#lastMs - this.#leftMs >= PATIENCE_MS;
  }

  /** Behind a proxy, the first write after a reset may still succeed. */
  get twoWritesMs(): number {
    return 2 * this.#longestPauseMs + MARGIN_MS;
  }
}
