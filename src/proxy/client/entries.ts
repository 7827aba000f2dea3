/**
 * Connects to sandboxes in a cluster with TLS, where each worker has one TLS listener, its entry, that leads
 * to its sandboxes. dial.ts and h2-session.ts call it.
 *
 * Each connection to a sandbox is a stream of one multiplexed connection to the worker (entry-connection.ts).
 * Otherwise every cold start would pay for a TLS handshake (ADR 56). A multiplexed connection is retired when
 * it is to be replaced: it gets no new streams, and closes after its last one.
 */
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import { EntryConnection, type EntryOptions } from './entry-connection.ts';
import { EntrySocket } from './entry-socket.ts';
import { listenerOf, sandboxOf } from './tls-dial.ts';

export class Entries {
  readonly #options: EntryOptions;
  /** The connections that take new streams, by the entry's `host:port`. */
  readonly #connections = new Map<string, EntryConnection>();
  #isClosed = false;

  constructor(options: EntryOptions) {
    this.#options = options;
  }

  /**
   * Returns a socket to the sandbox, or undefined if the address is not behind an entry.
   * @param onOpen is called when the worker has connected to the sandbox, and never before `dial` has
   * returned
   */
  dial(address: SandboxAddress, onOpen: () => void): EntrySocket | undefined {
    const listener = listenerOf(address);
    const sandbox = sandboxOf(address);
    if (listener === undefined || sandbox === undefined) return undefined;
    const socket = new EntrySocket(sandbox, onOpen);
    this.#place(listener, socket);
    return socket;
  }

  /**
   * Retires the connection to a worker that does not respond to probes (checks of its reachability), so that
   * later streams use a new connection. The old one is destroyed if it stays silent for `lostMs`.
   */
  reconnect(address: SandboxAddress, lostMs: number): void {
    this.#connections.get(listenerOf(address) ?? '')?.onSilence(lostMs);
  }

  /** Retires all connections. Each closes after its last stream. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.values()) connection.retire();
  }

  /** Adds the socket to the current connection to the entry at `listener`, or else to a new connection. */
  #place(listener: string, socket: EntrySocket): void {
    const current = this.#connections.get(listener);
    if (current?.takesStreams === false) current.retire();
    if (this.#isClosed) socket.destroy();
    else (this.#connections.get(listener) ?? this.#connect(listener)).add(socket);
  }

  #connect(listener: string): EntryConnection {
    const connection = new EntryConnection(listener, this.#options, {
      onRetired: (waiting) => {
        this.#connections.delete(listener);
        for (const socket of waiting) this.#place(listener, socket);
      },
    });
    this.#connections.set(listener, connection);
    return connection;
  }
}
