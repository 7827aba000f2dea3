/**
 * Detects a host that has lost its power or its network. TCP would retransmit a request to it for a quarter of an hour (tcp(7), tcp_retries2).
 *
 * While a response is late, the watch opens a connection to the same TLS listener once a second. The kernel accepts or refuses it even if the
 * process is busy. Sandboxes without TLS are not probed: their backlog may be small, and a full one looks like a lost host.
 */
import { connect } from 'node:net';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { ConnectionOptions, H1Connection } from './h1-connection.ts';
import { listenerOf } from './tls-dial.ts';
import { hostAndPort } from '../../lib/host-port.ts';

const CHECK_MS = 1_000;
const UNREACHABLE: ReadonlySet<string> = new Set(['EHOSTUNREACH', 'ENETUNREACH', 'ETIMEDOUT']);

export class HostWatch {
  readonly #options: ConnectionOptions;
  /** By the listener's `host:port`. */
  readonly #connections = new Map<string, Set<H1Connection>>();
  readonly #probed = new Set<string>();
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(options: ConnectionOptions) {
    this.#options = options;
  }

  add(address: SandboxAddress, connection: H1Connection): void {
    const listener = listenerOf(address);
    if (listener === undefined) return;
    this.#connections.set(listener, (this.#connections.get(listener) ?? new Set()).add(connection));
    this.#timer ??= setInterval(() => this.#check(), CHECK_MS).unref();
  }

  delete(address: SandboxAddress, connection: H1Connection): void {
    const listener = listenerOf(address);
    if (listener === undefined) return;
    const connections = this.#connections.get(listener);
    connections?.delete(connection);
    if (connections?.size === 0) this.#connections.delete(listener);
    if (this.#connections.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #check(): void {
    for (const [listener, connections] of this.#connections) {
      let isLate = false;
      for (const connection of connections) isLate = connection.isStillWaiting() || isLate;
      if (isLate && !this.#probed.has(listener)) this.#probe(listener);
    }
  }

  #probe(listener: string): void {
    const { names, connectTimeoutMs } = this.#options;
    const socket = connect({ lookup: names.lookup, ...hostAndPort(listener) }).unref();
    const end = (isUnreachable: boolean): void => {
      if (!this.#probed.has(listener)) return;
      this.#probed.delete(listener);
      clearTimeout(timer);
      socket.destroy();
      if (!isUnreachable) return;
      for (const connection of [...(this.#connections.get(listener) ?? [])]) connection.onUnreachable();
    };
    // After a pause of this process, timers run before sockets are read.
    const timer = setTimeout(() => setImmediate(() => end(true)), connectTimeoutMs).unref();
    this.#probed.add(listener);
    socket.once('connect', () => end(false));
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => end(UNREACHABLE.has(code)));
  }
}
