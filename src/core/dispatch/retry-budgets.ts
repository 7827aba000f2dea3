/**
 * The dispatcher's budgets for further attempts of requests, so that those do not overload sandboxes that all
 * fail. A retry follows a failed attempt. A hedge runs beside an open attempt whose worker or data plane has
 * stopped responding.
 *
 * Retries of requests that a sandbox may have received are limited to a tenth of a revision's requests, plus
 * a reserve of ten. Retries after the loss of a host are exempt (retry-table.ts). The reserve starts full, as
 * in gRPC's retry throttling, because a dying sandbox loses several requests at once, even if its revision is
 * new. The reserve does not refill while the revision is idle.
 */
import type { RevisionId } from '../../lib/ids.ts';

/** The cost of one retry. Amounts are in tenths of a retry, because whole numbers have no rounding errors. */
const RETRY = 10;
const RESERVE = 10 * RETRY;

export class RetryBudgets {
  /** The spent amount of each revision whose reserve is not full. */
  readonly #spent = new Map<RevisionId, number>();

  /** Each first attempt adds a tenth of a retry. */
  deposit(revision: RevisionId): void {
    const spent = this.#spent.get(revision) ?? 0;
    if (spent > 1) this.#spent.set(revision, spent - 1);
    else if (spent === 1) this.#spent.delete(revision);
  }

  /** Uses up one retry. Returns false if the budget has none. */
  withdraw(revision: RevisionId): boolean {
    const spent = (this.#spent.get(revision) ?? 0) + RETRY;
    if (spent > RESERVE) return false;
    this.#spent.set(revision, spent);
    return true;
  }

  forget(revision: RevisionId): void {
    this.#spent.delete(revision);
  }
}

const HEDGES = { reserve: 10, share: 0.2, windowMs: 10_000 } as const;

/**
 * Limits hedges to a share of the recent requests. By the time a host counts as silent, it has been sent half
 * a second's worth of requests. Under a high load, no fixed reserve would cover those.
 */
export class HedgeBudget {
  /** The hedges that are available beyond the reserve. Savings and debts fade over the window. */
  #balance = 0;
  #atMs = 0;

  deposit(nowMs: number, amount: number = HEDGES.share): void {
    this.#balance = this.#balance * Math.exp((this.#atMs - nowMs) / HEDGES.windowMs) + amount;
    this.#atMs = nowMs;
  }

  withdraw(nowMs: number): boolean {
    this.deposit(nowMs, 0);
    if (this.#balance + HEDGES.reserve < 1) return false;
    this.#balance--;
    return true;
  }
}
