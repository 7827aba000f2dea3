/**
 * The messages that a trigger leaves unacknowledged in their stream, because the queue cannot store them.
 *
 * NATS counts such a message against the consumer's `max_ack_pending`, and ending its deliveries (`+TERM`)
 * would delete it from a work queue. So that limit rises by one for each of them. Their number is stored in
 * the consumer's description by the same update, where a later leader or a restored cluster finds it. It may
 * be too high while other messages are unacknowledged, and falls with those.
 */
import type { ConsumerInfo, JetStreamManager } from '@nats-io/jetstream';
import { explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';

/**
 * The pause before a message is delivered again grows with their number, so that all together cause little
 * traffic.
 */
const PAUSE_MS = { least: 60_000, each: 10_000 } as const;
/** Between two checks whether their owner has removed some. */
const RECOUNT_MS = 3_000;
const DESCRIPTION = 'messages that baton cannot store: ';

function countIn({ config: { description = '' } }: ConsumerInfo): number {
  return (description.startsWith(DESCRIPTION) && Number(description.slice(DESCRIPTION.length))) || 0;
}

export class LeftMessages {
  count: number;
  readonly #manager: JetStreamManager;
  readonly #consumer: ConsumerInfo;
  /** Sequence numbers that this connection has counted, oldest first. */
  readonly #counted = new Set<number>();
  /** Those that wait for the next update. */
  readonly #added = new Set<number>();
  readonly #timer: NodeJS.Timeout;
  /** The update that has not begun yet. */
  #next: Promise<void> | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(manager: JetStreamManager, consumer: ConsumerInfo) {
    this.#manager = manager;
    this.#consumer = consumer;
    this.count = countIn(consumer);
    this.#timer = setInterval(() => {
      // The pull reports a source that fails.
      if (this.count > 0) this.#update().catch(() => undefined);
    }, RECOUNT_MS);
  }

  /** Makes room for one more unacknowledged message. @returns the pause until its next delivery */
  async add(seq: number): Promise<number> {
    if (!this.#counted.has(seq)) {
      this.#added.add(seq);
      await this.#update().catch((error: unknown) => {
        const { stream_name: stream, name } = this.#consumer;
        throw new Error(
          `message ${seq} is too large for the queue, and max_ack_pending of the consumer ${name} cannot be raised to pass it (${explain(error)}); save it with nats stream get ${stream} ${seq}, and remove it with nats stream rmm ${stream} ${seq}`,
        );
      });
    }
    return PAUSE_MS.least + PAUSE_MS.each * this.count;
  }

  /**
   * Resolves after the last update, which could otherwise undo the next connection's change of the filter.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearInterval(this.#timer);
    await this.#last;
  }

  #update(): Promise<void> {
    this.#next ??= this.#last.then(() => this.#store());
    this.#last = this.#next.catch(() => undefined);
    return this.#next;
  }

  async #store(): Promise<void> {
    const added = [...this.#added].filter((seq) => !this.#counted.has(seq));
    this.#added.clear();
    this.#next = undefined;
    if (this.#isStopped) throw new Error('the connection closed');
    const { consumers } = this.#manager;
    const { stream_name: stream, name } = this.#consumer;
    const info = await consumers.info(stream, name);
    const stored = countIn(info);
    const count = Math.min(stored + added.length, info.num_ack_pending, limits.sourceLeftMessages);
    const { max_ack_pending: most = -1 } = info.config;
    if (count !== stored)
      await consumers.update(stream, name, {
        description: count === 0 ? '' : `${DESCRIPTION}${count}`,
        // A negative limit means none.
        max_ack_pending: most < 0 ? most : Math.max(1, most - stored) + count,
      });
    this.count = count;
    for (const seq of added) this.#counted.add(seq);
    // NATS does not name the removed ones. One that is forgotten wrongly is only counted again.
    for (const seq of this.#counted) if (this.#counted.size > count) this.#counted.delete(seq);
  }
}
