/**
 * The leader's list of the stored records of one function's ended asynchronous calls: either its results, or
 * its dead letters (calls that failed for good). usage.ts counts and evicts by it. Each record is known by
 * its number in the store, `seq`, and the oldest comes first.
 */
import type { Use } from './shares.ts';

/** The list has columns instead of objects, because the garbage collector would trace a million of those. */
export class KeptRecords implements Use {
  bytes = 0;
  #seqs: number[] = [];
  #sizes: number[] = [];
  #expiries: number[] = [];

  get calls(): number {
    return this.#seqs.length;
  }

  /** Adds a record. Records may come in any order, and a known one is ignored. */
  add(seq: number, bytes: number, expiresMs: number): void {
    const at = this.countUntil(seq);
    if (this.#seqs[at - 1] === seq) return;
    this.#seqs.splice(at, 0, seq);
    this.#sizes.splice(at, 0, bytes);
    this.#expiries.splice(at, 0, expiresMs);
    this.bytes += bytes;
  }

  delete(seq: number): void {
    const at = this.countUntil(seq) - 1;
    if (this.#seqs[at] === seq) this.#remove(at, 1);
  }

  deleteUntil(seq: number): void {
    this.#remove(0, this.countUntil(seq));
  }

  /** Drops the expired records. The store removes them itself, and does not report that. */
  expire(nowMs: number): void {
    if (this.#expiries.every((expiresMs) => expiresMs > nowMs)) return;
    const stays = (_: number, at: number): boolean => (this.#expiries[at] ?? 0) > nowMs;
    this.#seqs = this.#seqs.filter(stays);
    this.#sizes = this.#sizes.filter(stays);
    this.#expiries = this.#expiries.filter(stays);
    this.bytes = this.#sizes.reduce((sum, bytes) => sum + bytes, 0);
  }

  /**
   * Finds how many of the oldest records must be removed for the rest to be within `most`. Returns the `seq`
   * of the newest of those, or 0 if none must be removed.
   */
  lastAbove(most: Use): number {
    let at = 0;
    for (let { bytes } = this; at < this.calls && (this.calls - at > most.calls || bytes > most.bytes); at++)
      bytes -= this.#sizes[at] ?? 0;
    return this.#seqs[at - 1] ?? 0;
  }

  /**
   * Returns the numbers of the oldest records up to `seq`. It takes at most `most.calls`, and stops with the
   * record that reaches or crosses `most.bytes`.
   */
  oldest(seq: number, most: Use): number[] {
    const count = Math.min(this.countUntil(seq), most.calls);
    let at = 0;
    for (let bytes = 0; at < count && bytes < most.bytes; at++) bytes += this.#sizes[at] ?? 0;
    return this.#seqs.slice(0, at);
  }

  /** Returns how many records have a number up to `seq`. */
  countUntil(seq: number): number {
    let [low, high] = [0, this.#seqs.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#seqs[middle] ?? 0) <= seq) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #remove(at: number, count: number): void {
    this.#seqs.splice(at, count);
    this.#expiries.splice(at, count);
    for (const bytes of this.#sizes.splice(at, count)) this.bytes -= bytes;
  }
}
