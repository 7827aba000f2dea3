/** No endpoint leaves a table while its sandbox serves (R2). For times without scaling. */
import { verdict, type Verdict } from './verdict.ts';

export interface Withdrawal {
  readonly sandbox: string;
  /** When it was first missing, by the chronicle. */
  readonly atMs: number;
}

export class Withdrawals {
  /** By "sandbox from data plane". */
  readonly wrong: Map<string, Withdrawal> = new Map();
  readonly #expected: readonly string[];
  #looks = 0;

  /** @param expected sandboxes that serve now, and so must stay */
  constructor(expected: readonly string[]) {
    this.#expected = expected;
  }

  /** @param alive the workers' sandboxes after the table was read; asked only if something is missing */
  saw(dataPlane: string, held: readonly string[], alive: () => readonly string[], atMs: number): void {
    this.#looks++;
    const missing = this.#expected.filter((id) => !held.includes(id));
    if (missing.length === 0) return;
    const serving = alive();
    for (const id of missing) {
      const what = `${id} from ${dataPlane}`;
      if (serving.includes(id) && !this.wrong.has(what)) this.wrong.set(what, { sandbox: id, atMs });
    }
  }

  /**
   * @param ended sandboxes that ended although they had to stay
   * @param isExcused whether their worker could count as dead at that time
   */
  verdict(ended: readonly string[], isExcused: (withdrawal: Withdrawal) => boolean = () => false): Verdict {
    const wrong = [
      ...Array.from(
        [...this.wrong].filter(([, withdrawal]) => !isExcused(withdrawal)),
        ([what, { atMs }]) => `${what} at ${(atMs / 1_000).toFixed(2)} s although it was serving`,
      ),
      ...this.#expected.filter((id) => ended.includes(id)).map((id) => `${id} ended`),
    ];
    if (this.#looks === 0 || this.#expected.length === 0) wrong.push('no routing table was checked');
    return verdict(
      wrong,
      `${this.#expected.length} sandboxes stayed routed in ${this.#looks} checks of routing tables`,
    );
  }
}
