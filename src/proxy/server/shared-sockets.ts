/**
 * Supports listening sockets that several data plane processes use, together or one after the other. front.ts
 * listens through `SharedSockets`. It also uses the two helpers here, which let the processes resume each
 * other's TLS sessions, and even out their connections.
 */
import { hkdfSync } from 'node:crypto';
import type { Server } from 'node:net';
import type { SecureContext, Server as TlsServer } from 'node:tls';
import { CallerConnection } from './caller-connection.ts';
import type { Certificates } from './tls.ts';

const TICKET_KEY_BYTES = 48;
/** A connection counts as active if it has completed a response within this time. */
const ACTIVE_MS = 250;
/** A process is busy from this utilization of its event loop. */
const BUSY_SHARE = 0.8;
/**
 * The most connections that are asked to reconnect in one call of `sweep`. The number is small, because if
 * all processes are busy, each reconnection costs a handshake in vain.
 */
const SHED_CONNECTIONS = 3;

export interface SharedSockets {
  /**
   * The secret from which the keys of TLS tickets are derived. A ticket lets a caller resume its session. All
   * the processes have the same secret, and it may change.
   */
  readonly secret: string | undefined;
  /** Whether other processes accept from these sockets at the same time. */
  readonly hasSiblings: () => boolean;
  listen(server: Server, address: { host: string; port: number; backlog: number }): Promise<void>;
  /** Is called before a server closes, so that its socket stays open. */
  handOn(): void;
}

/**
 * Lets each process resume the TLS sessions of the others. A change of the certificates ends the sessions, as
 * in a single process.
 */
export function shareTickets(server: TlsServer, shared: SharedSockets, certificates?: Certificates): void {
  let applied: { readonly secret: string; readonly context: SecureContext | undefined } | undefined;
  server.prependListener('connection', () => {
    const { secret } = shared;
    const context = certificates?.first;
    if (secret === undefined || (applied?.secret === secret && applied.context === context)) return;
    applied = { secret, context };
    const salt = certificates?.all.map(({ fingerprint256 }) => fingerprint256).join() ?? '';
    server.setTicketKeys(Buffer.from(hkdfSync('sha256', secret, salt, 'tickets', TICKET_KEY_BYTES)));
  });
}

/**
 * Moves connections away from a busy process. A process that has just started, or has missed a burst of
 * connections, would otherwise stay idle for as long as the connections of the others last. So a busy process
 * asks a few callers to reconnect. Their new connections tend to reach an idle process, because that accepts
 * sooner. Only HTTP/1.1 callers are asked, because there it cannot fail a request.
 */
export class Shedding {
  #before = performance.eventLoopUtilization();

  /**
   * Asks a few active connections to end, if this process has been busy since the last call. front.ts calls
   * this at regular intervals.
   */
  sweep(connections: Iterable<object>): void {
    const { utilization } = performance.eventLoopUtilization(this.#before);
    this.#before = performance.eventLoopUtilization();
    let left = utilization < BUSY_SHARE ? 0 : SHED_CONNECTIONS;
    for (const connection of connections) {
      if (left === 0) return;
      if (!(connection instanceof CallerConnection) || !connection.wasUsedWithin(ACTIVE_MS)) continue;
      connection.retire();
      left--;
    }
  }
}
