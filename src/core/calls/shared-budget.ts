/**
 * A budget that all functions share in one data plane, which bounds its work for submissions and status
 * requests of asynchronous calls. As in the queue (shares.ts), a function takes at most as much as stays
 * free, so one cannot use it up.
 */
import type { FunctionUid } from '../../lib/ids.ts';

export class SharedBudget {
  #free: number;
  readonly #used = new Map<FunctionUid, number>();

  /** @param mostPerFunction the most that one function can take, which is half of the whole budget */
  constructor(mostPerFunction: number) {
    this.#free = 2 * mostPerFunction;
  }

  /** Takes an amount for a function. If that would exceed its share, it takes nothing and returns false. */
  take(uid: FunctionUid, amount: number): boolean {
    if ((this.#used.get(uid) ?? 0) + amount > this.#free - amount) return false;
    this.#add(uid, amount);
    return true;
  }

  release(uid: FunctionUid, amount: number): void {
    this.#add(uid, -amount);
  }

  #add(uid: FunctionUid, amount: number): void {
    const used = (this.#used.get(uid) ?? 0) + amount;
    this.#free -= amount;
    if (used === 0) this.#used.delete(uid);
    else this.#used.set(uid, used);
  }
}
