/**
 * Stretches the election timeout while leaders keep losing their term. A new leader has work to do for every
 * function. On a machine where that outlasts the timeout, each successor would lose its term the same way.
 * `RaftState` (state.ts) records each new term here, and roles.ts and quorum.ts read the timeout.
 *
 *   BO1  The backoff delays only campaigns and a leader's step-down. The time for which a leader may act
 *        without a quorum stays the same.
 *   BO2  A term that ends by a hint (the leader's process is gone) or by a transfer of leadership is no
 *        evidence of a slow machine, and ends the backoff.
 */

/** A term that lasts longer than this many stretched election timeouts counts as stable. */
const STABLE_TIMEOUTS = 6;
/** The factor of the timeout, indexed by the number of short terms in a row. A single one changes nothing. */
const FACTORS = [1, 1, 2, 4, 8, 16];

export class ElectionBackoff {
  readonly #baseMs: number;
  #shortTerms = 0;
  /** When the present term counts as stable, which ends the backoff. */
  #stableAtMs = Number.NEGATIVE_INFINITY;

  constructor(electionTimeoutMs: number) {
    this.#baseMs = electionTimeoutMs;
  }

  timeoutMs(nowMs: number): number {
    return this.#baseMs * (nowMs < this.#stableAtMs ? (FACTORS[this.#shortTerms] ?? 1) : 1);
  }

  termBegan(nowMs: number): void {
    this.#shortTerms = nowMs < this.#stableAtMs ? Math.min(this.#shortTerms + 1, FACTORS.length - 1) : 0;
    this.#stableAtMs = nowMs + STABLE_TIMEOUTS * this.#baseMs * (FACTORS[this.#shortTerms] ?? 1);
  }

  /** Ends the backoff. A term that ends by a hint or a transfer is no evidence of a slow machine (BO2). */
  reset(): void {
    this.#stableAtMs = Number.NEGATIVE_INFINITY;
  }
}
