/**
 * A bounded map that keeps the entries used last, for caches and rate limits. It has a young and an old
 * generation. When the young one is full, the old one is dropped at once, so an access needs no reordering.
 */
export class RecentMap<Key, Value> {
  readonly #generationSize: number;
  #young = new Map<Key, Value>();
  #old = new Map<Key, Value>();

  /**
   * @param capacity the largest number of entries. The `capacity / 2` entries that were used last are never
   * dropped.
   */
  constructor(capacity: number) {
    this.#generationSize = Math.floor(capacity / 2);
  }

  get size(): number {
    return this.#young.size + this.#old.size;
  }

  entries(): [Key, Value][] {
    return [...this.#old, ...this.#young];
  }

  get(key: Key): Value | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young;
    const old = this.#old.get(key);
    if (old !== undefined) this.set(key, old);
    return old;
  }

  set(key: Key, value: Value): void {
    this.#old.delete(key);
    if (this.#young.size >= this.#generationSize && !this.#young.has(key)) {
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(key, value);
  }
}
