/**
 * Keep-alives from a thread of their own, which neither the main thread's work nor its garbage collection can
 * block.
 */
import type { Worker } from 'node:worker_threads';
import { explain } from '../../lib/errors.ts';
import { startThread } from '../../os/thread.ts';
import type { KeepAlive, KeepAliveMessage } from '../../ports/keep-alive.ts';
import type { Logger } from '../../ports/system.ts';
import type { IdentityFiles } from '../../tls/files.ts';
import type { Login } from '../nats/dial.ts';
import type { LinkOptions } from '../nats/link.ts';
import { systemClock } from '../../os/clock.ts';
import type { RepeaterOptions } from './repeater.ts';

export interface KeepAliveOptions extends Pick<LinkOptions, 'servers' | 'onServers'> {
  readonly login: Pick<Login, 'user' | 'password' | 'name'>;
  readonly tls: IdentityFiles | undefined;
  readonly timing: RepeaterOptions;
}

export interface ThreadData extends Omit<KeepAliveOptions, 'onServers'> {
  /** Shared memory: the time of the main thread's last message. */
  readonly sentMs: BigInt64Array;
}

export type ThreadUpdate =
  | { readonly kind: 'servers'; readonly servers: readonly string[] }
  | { readonly kind: 'messages'; readonly messages: readonly KeepAliveMessage[] };

export class ThreadKeepAlive implements KeepAlive {
  readonly #logger: Logger;
  #data: ThreadData;
  #thread: Worker | undefined;
  #isPostponing = false;

  constructor({ onServers, ...options }: KeepAliveOptions, logger: Logger) {
    this.#logger = logger;
    this.#data = { ...options, sentMs: new BigInt64Array(new SharedArrayBuffer(8)) };
    onServers?.((servers) => {
      this.#data = { ...this.#data, servers };
      this.#post({ kind: 'servers', servers });
    });
  }

  /**
   * Otherwise the thread starts with the first message. With little CPU that takes seconds, in which a term
   * could end.
   */
  start(): void {
    this.#thread ??= this.#newThread();
  }

  set(messages: readonly KeepAliveMessage[]): void {
    if (messages.length > 0) this.start();
    // A view would be copied with its whole buffer.
    const copies = messages.map(({ subject, payload }) => ({ subject, payload: Uint8Array.from(payload) }));
    this.#post({ kind: 'messages', messages: copies });
  }

  /**
   * The NATS client writes to its socket in a microtask, so a message leaves only when the present work has
   * ended.
   */
  postpone(): void {
    if (this.#isPostponing) return;
    this.#isPostponing = true;
    queueMicrotask(() => {
      this.#isPostponing = false;
      Atomics.store(this.#data.sentMs, 0, BigInt(Math.round(systemClock.now())));
    });
  }

  async close(): Promise<void> {
    await this.#thread?.terminate();
  }

  #post(update: ThreadUpdate): void {
    this.#thread?.postMessage(update, []);
  }

  #newThread(): Worker {
    const thread = startThread(new URL('./keep-alive-thread', import.meta.url), this.#data);
    thread.once('error', (error) => {
      this.#logger.error(
        { error: explain(error) },
        'the keep-alive thread failed; it restarts with the next term',
      );
      this.#thread = undefined;
    });
    thread.unref();
    return thread;
  }
}
