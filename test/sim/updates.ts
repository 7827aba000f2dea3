/**
 * One function through its updates, which one client makes one after the other: which versions may answer
 * from which update on. Each deploys a version that has the update's number, or sends everything back to the
 * one that had most of it before.
 */

interface Deploy {
  readonly kind: 'deploy';
  readonly percent: number;
  /** The revision also keeps its sandbox for a minute without requests. */
  readonly tag?: string | undefined;
  /** No worker matches its selector. */
  readonly cannotStart?: true;
}

export type Update = Deploy | { readonly kind: 'roll back' };

export class Updates {
  readonly name: string;
  /** By update, from 1: the versions with traffic, once it has taken effect. */
  readonly #routed: ReadonlySet<number>[] = [new Set()];
  /** The traffic of each version, were it not rounded, and those that had the most before. */
  #shares: ReadonlyMap<number, number> = new Map();
  #previous: readonly number[] = [];
  /** The revisions that earlier rollbacks would lead to may be pruned. */
  #isRolledBack = false;
  /** The last one that was acknowledged. */
  acknowledged = 0;

  constructor(name: string) {
    this.name = name;
  }

  /** The last one that anybody asked for. */
  get attempted(): number {
    return this.#routed.length - 1;
  }

  /** @returns its number */
  begin(update: Update): number {
    const number = this.#routed.length;
    const main = this.#main;
    this.#isRolledBack = update.kind === 'roll back';
    if (update.kind === 'roll back') {
      const back = this.#target ?? main;
      this.#previous = this.#previous.filter((version) => version < back);
      this.#shares = new Map([[back, 100]]);
      this.#routed.push(new Set([back]));
      return number;
    }
    const left = update.percent === 100 ? [] : [...this.#shares];
    const share = (100 - update.percent) / 100;
    this.#shares = new Map([
      ...left.map(([version, percent]) => [version, percent * share] as const),
      [number, update.percent],
    ]);
    if (main > 0 && this.#main !== main) this.#previous = [...this.#previous, main];
    this.#routed.push(
      new Set(update.percent === 100 ? [number] : [...this.#since(this.acknowledged), number]),
    );
    return number;
  }

  /** What serves is known, and something served before it. */
  get mayRollBack(): boolean {
    const isKnown = this.attempted > 0 && this.acknowledged === this.attempted;
    return isKnown && !this.#isRolledBack && this.#target !== undefined;
  }

  /** 0: nothing was deployed. */
  get #main(): number {
    return [...this.#shares].reduce((most, one) => (one[1] >= most[1] ? one : most), [0, 0])[0];
  }

  /** Where a rollback leads. */
  get #target(): number | undefined {
    return Math.max(...this.#shares.keys()) === this.#main ? this.#previous.at(-1) : this.#main;
  }

  /** It has had traffic at some time since the update took effect. */
  mayAnswer(version: number, since: number): boolean {
    return this.#since(since).has(version);
  }

  #since(update: number): ReadonlySet<number> {
    return new Set(this.#routed.slice(update).flatMap((versions) => [...versions]));
  }
}
