/**
 * Tracks the messages that a stream trigger has received and not yet enqueued as calls, for stream.ts. It
 * keeps their order for a function that runs one call at a time (ADR 105). There is one set for each
 * connection to the source, the NATS server that has the stream.
 *
 * It is a message's turn when no earlier one is in this set, and none is missing, or the wait for those has
 * timed out. A missing message was delivered elsewhere, as to a previous leader, and not acknowledged. The
 * source delivers those again.
 */
import { sleep } from '../../lib/waiting.ts';
import type { SourceMessage } from '../../ports/message-sources.ts';
import type { Clock } from '../../ports/system.ts';

/** The pause between two checks whether the missing messages have arrived. */
const GAP_POLL_MS = 250;
/**
 * The longest wait for missing messages. A frozen leader's request for messages expires after 30 s, and they
 * are delivered again after 5 s more. A message that is missing for longer is with another reader, and must
 * not stop the trigger.
 */
const GAP_MS = 40_000;

export class PendingMessages {
  readonly #clock: Clock;
  /** The messages, by sequence number. The value ends the message's wait for its turn. */
  readonly #pending = new Map<number, (() => void) | undefined>();
  /** The number of gaps in the deliveries so far, and how many of them are known to be filled. */
  #gaps = 0;
  #filledGaps = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(seq: number): boolean {
    return this.#pending.has(seq);
  }

  /** Adds a message, and returns false if it is already in the set. */
  add({ seq, followsGap }: SourceMessage): boolean {
    if (followsGap) this.#gaps++;
    if (this.#pending.has(seq)) return false;
    this.#pending.set(seq, undefined);
    return true;
  }

  /** Removes a message and wakes the next one. It returns false if the message was no longer in the set. */
  delete(seq: number): boolean {
    const wasPending = this.#pending.delete(seq);
    this.#pending.get(this.#firstSeq())?.();
    return wasPending;
  }

  /**
   * Drops all messages. Call this when the connection has ended, because the next one receives them again.
   */
  clear(): void {
    for (const endWait of this.#pending.values()) endWait?.();
    this.#pending.clear();
  }

  /** Resolves at the message's turn, or when it has left the set. It rejects if the source fails. */
  async turn(message: SourceMessage): Promise<void> {
    const { seq } = message;
    while (this.#pending.has(seq)) {
      if (seq !== this.#firstSeq()) await new Promise<void>((resolve) => this.#pending.set(seq, resolve));
      else if (this.#filledGaps < this.#gaps) await this.#untilNoneIsMissing(message);
      else return;
    }
  }

  async #untilNoneIsMissing(message: SourceMessage): Promise<void> {
    const gaps = this.#gaps;
    const endMs = this.#clock.now() + GAP_MS;
    while (this.#pending.has(message.seq) && this.#clock.now() < endMs) {
      const { count, lastSeq } = await message.unacknowledged();
      if (count <= [...this.#pending.keys()].filter((seq) => seq <= lastSeq).length) break;
      await sleep(this.#clock, GAP_POLL_MS);
    }
    this.#filledGaps = Math.max(this.#filledGaps, gaps);
  }

  #firstSeq(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const seq of this.#pending.keys()) first = Math.min(first, seq);
    return first;
  }
}
