/**
 * A server that led the stream and is cut off answers reads for some seconds, and lacks the latest calls
 * (https://github.com/nats-io/nats-architecture-and-design/blob/main/adr/ADR-56.md). It cannot acknowledge a
 * write. So a read that includes a later write includes all calls that were accepted before.
 */
import { BatonError } from '../lib/errors.ts';
import { sleep } from '../lib/waiting.ts';
import type { CallStore } from '../ports/call-store.ts';
import type { Clock, Random } from '../ports/system.ts';

/** Anyone can ask for unknown calls, so all requests of this time share one write. */
const GAP_MS = 100;
const NO_BODY: Uint8Array = new Uint8Array(0);

export class Barrier {
  readonly #store: CallStore;
  readonly #clock: Clock;
  readonly #random: Random;
  #next: Promise<number> | undefined;
  #sentMs = Number.NEGATIVE_INFINITY;

  constructor(store: CallStore, clock: Clock, random: Random) {
    this.#store = store;
    this.#clock = clock;
    this.#random = random;
  }

  /**
   * @returns the `seq` of a write that began after this call; 0: the store is full
   * @throws BatonError as the store does
   */
  pass(): Promise<number> {
    return (this.#next ??= this.#write());
  }

  async #write(): Promise<number> {
    await sleep(this.#clock, Math.max(0, this.#sentMs + GAP_MS - this.#clock.now()));
    this.#next = undefined;
    this.#sentMs = this.#clock.now();
    const key = `barrier.${this.#random.uint32().toString(36)}.write`;
    const result = await this.#store.write({ key, meta: '', body: NO_BODY, expectedSeq: 0, ttlSeconds: 1 });
    if (result.kind === 'conflict') throw new BatonError('unavailable', 'the queue has not confirmed a read');
    return result.kind === 'written' ? result.seq : 0;
  }
}
