/**
 * A binary min-heap from which any item can be removed, for queues and timers. An item's order must not
 * change while it is in the heap.
 */
export class Heap<T> {
  readonly #isBefore: (a: T, b: T) => boolean;
  readonly #items: T[] = [];
  readonly #places = new Map<T, number>();

  constructor(isBefore: (a: T, b: T) => boolean) {
    this.#isBefore = isBefore;
  }

  get size(): number {
    return this.#items.length;
  }

  get first(): T | undefined {
    return this.#items[0];
  }

  /** All items, in no particular order. */
  get items(): readonly T[] {
    return this.#items;
  }

  /** Returns the first items in order, in a time that does not depend on the size of the heap. */
  smallest(count: number): T[] {
    const items = this.#items;
    const next = new Heap<number>((a, b) => this.#isBefore(items[a] as T, items[b] as T));
    const found: T[] = [];
    if (items.length > 0) next.add(0);
    for (let place = next.first; place !== undefined && found.length < count; place = next.first) {
      next.delete(place);
      found.push(items[place] as T);
      for (const child of [2 * place + 1, 2 * place + 2]) if (child < items.length) next.add(child);
    }
    return found;
  }

  add(item: T): void {
    this.#items.push(item);
    this.#settle(item, this.#items.length - 1);
  }

  delete(item: T): void {
    const place = this.#places.get(item);
    if (place === undefined) return;
    this.#places.delete(item);
    const last = this.#items.pop() as T;
    if (last !== item) this.#settle(last, place);
  }

  /** Moves the item up or down from a free place. */
  #settle(item: T, from: number): void {
    const items = this.#items;
    let place = from;
    while (place > 0 && this.#isBefore(item, items[(place - 1) >> 1] as T)) {
      this.#put(items[(place - 1) >> 1] as T, place);
      place = (place - 1) >> 1;
    }
    for (let child = 2 * place + 1; child < items.length; child = 2 * place + 1) {
      if (child + 1 < items.length && this.#isBefore(items[child + 1] as T, items[child] as T)) child++;
      if (!this.#isBefore(items[child] as T, item)) break;
      this.#put(items[child] as T, place);
      place = child;
    }
    this.#put(item, place);
  }

  #put(item: T, place: number): void {
    this.#items[place] = item;
    this.#places.set(item, place);
  }
}
