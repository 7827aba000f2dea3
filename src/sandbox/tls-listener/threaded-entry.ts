/**
 * The entry, on a thread of its own. Starting a sandbox blocks the worker's main thread for milliseconds, and
 * every warm request would wait. The thread reads the worker's certificate files itself. Its failure is an
 * uncaught exception, which ends the worker.
 */
import type { Worker } from 'node:worker_threads';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import { startThread } from '../../os/thread.ts';
import type { Logger } from '../../ports/system.ts';
import type { IdentityFiles } from '../../tls/files.ts';
import { addressAt, listenFailure, type EntryOptions } from './entry.ts';

export interface ThreadedEntryOptions extends Pick<EntryOptions, 'host' | 'listenHost' | 'port'> {
  readonly tls: IdentityFiles;
}

export type EntryCommand =
  | { readonly kind: 'add'; readonly sandbox: string; readonly address: SandboxAddress }
  | { readonly kind: 'remove'; readonly sandbox: string }
  | { readonly kind: 'close' };

export type EntryReport =
  | { readonly kind: 'listening'; readonly port: number }
  | { readonly kind: 'failed'; readonly reason: string }
  | { readonly kind: 'closed' }
  | {
      readonly kind: 'log';
      readonly level: Exclude<keyof Logger, 'child'>;
      readonly fields: Readonly<Record<string, unknown>>;
      readonly message: string;
    };

export class ThreadedEntry {
  readonly port: number;
  readonly #host: string;
  readonly #thread: Worker;
  readonly #exited: Promise<unknown>;

  private constructor(thread: Worker, host: string, port: number) {
    this.port = port;
    this.#host = host;
    this.#thread = thread;
    this.#exited = new Promise((resolve) => thread.once('exit', resolve));
  }

  /** @throws BatonError `io` */
  static listen(options: ThreadedEntryOptions, logger: Logger): Promise<ThreadedEntry> {
    const thread = startThread(new URL('./entry-thread', import.meta.url), options);
    return new Promise((resolve, reject) => {
      thread.once('error', reject);
      thread.on('message', (report: EntryReport) => {
        if (report.kind === 'log') return logger[report.level](report.fields, report.message);
        if (report.kind === 'listening')
          return resolve(new ThreadedEntry(thread.off('error', reject), options.host, report.port));
        if (report.kind === 'failed') reject(listenFailure(options.port, new Error(report.reason)));
        void thread.terminate();
      });
    });
  }

  /** @returns the address for data planes */
  add(sandbox: string, address: SandboxAddress): SandboxAddress {
    this.#post({ kind: 'add', sandbox, address });
    return addressAt(this.#host, this.port, sandbox);
  }

  /** No connection to the sandbox is accepted after this call. */
  remove(sandbox: string): void {
    this.#post({ kind: 'remove', sandbox });
  }

  async close(): Promise<void> {
    this.#post({ kind: 'close' });
    await this.#exited;
  }

  #post(command: EntryCommand): void {
    this.#thread.postMessage(command, []);
  }
}
