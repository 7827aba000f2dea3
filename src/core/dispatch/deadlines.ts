/**
 * The deadlines of a dispatcher's queued requests (tickets), in a heap, so that no request needs a timer of
 * its own. They are rounded up to buckets of a few milliseconds, so that one timer expires many tickets.
 */
import { assert } from '../../lib/assert.ts';
import { Heap } from '../calls/heap.ts';
import type { Ticket } from './ticket.ts';

export class Deadlines<T> {
  readonly #bucketMs: number;
  readonly #tickets = new Heap<Ticket<T>>((a, b) => (a.deadlineMs - b.deadlineMs || a.seq - b.seq) < 0);

  constructor(bucketMs: number) {
    assert(bucketMs > 0, 'a bucket has a width');
    this.#bucketMs = bucketMs;
  }

  /** Adds a ticket. Its deadline must not change until it is removed. */
  add(ticket: Ticket<T>): void {
    this.#tickets.add(ticket);
  }

  remove(ticket: Ticket<T>): void {
    this.#tickets.delete(ticket);
  }

  /** Returns when the next ticket is due, or Infinity if there is none. */
  nextMs(): number {
    return Math.ceil((this.#tickets.first?.deadlineMs ?? Infinity) / this.#bucketMs) * this.#bucketMs;
  }

  /** Removes and returns the due tickets, the earliest first. */
  due(nowMs: number): Ticket<T>[] {
    const expired: Ticket<T>[] = [];
    while (this.#tickets.first !== undefined && this.nextMs() <= nowMs) {
      expired.push(this.#tickets.first);
      this.remove(this.#tickets.first);
    }
    return expired;
  }
}
