/**
 * A thread of the worker in the keeper's namespaces. It makes the system calls for jails, in the order of
 * their calls: namespaces belong to threads, and the worker's event loop must not wait for the kernel's
 * locks.
 */
import { BatonError } from '../../../lib/errors.ts';
import { startThread } from '../../../os/thread.ts';
import type { Call, Calls, Reply } from './calls.ts';

export class KeeperThread {
  readonly #thread = startThread(new URL('./keeper-thread', import.meta.url));
  readonly #pending = new Map<number, (reply: Reply) => void>();
  #count = 0;
  /** Why it takes no more calls. */
  #end: string | undefined;

  /** @param onLost for an end that {@link close} did not ask for */
  constructor(onLost: (error: Error) => void) {
    this.#thread.on('message', (reply: Reply) => this.#pending.get(reply.id)?.(reply));
    this.#thread.once('error', (cause: Error) => {
      const error = (this.#end = `the thread that creates jails has failed: ${cause.message}`);
      for (const [id, settle] of this.#pending) settle({ id, error });
      onLost(new BatonError('io', error));
    });
    this.#thread.unref();
  }

  /** @throws BatonError `io` */
  call<Name extends keyof Calls>(
    name: Name,
    ...args: Parameters<Calls[Name]>
  ): Promise<Awaited<ReturnType<Calls[Name]>>> {
    return new Promise((resolve, reject) => {
      if (this.#end !== undefined) return reject(new BatonError('io', this.#end));
      const id = ++this.#count;
      this.#pending.set(id, ({ result, error }) => {
        this.#pending.delete(id);
        if (this.#pending.size === 0 && this.#end === undefined) this.#thread.unref();
        if (error === undefined) resolve(result as Awaited<ReturnType<Calls[Name]>>);
        else reject(new BatonError('io', error));
      });
      this.#thread.ref();
      this.#thread.postMessage({ id, name, args } satisfies Call, []);
    });
  }

  async close(): Promise<void> {
    const last = this.call('forgetHome');
    this.#end ??= 'the worker stopped';
    await last.catch(() => undefined);
    await this.#thread.terminate();
    for (const [id, settle] of this.#pending) settle({ id, error: this.#end });
  }
}
