/** Listening sockets that several processes use, together or one after the other. */
import { hkdfSync } from 'node:crypto';
import type { Server } from 'node:net';
import type { SecureContext, Server as TlsServer } from 'node:tls';
import type { Certificates } from './tls.ts';

const TICKET_KEY_BYTES = 48;

export interface SharedSockets {
  /** All the processes have the same one. It may change. */
  readonly secret: string | undefined;
  listen(server: Server, address: { host: string; port: number; backlog: number }): Promise<void>;
  /** Called before a server closes, so that its socket stays open. */
  handOn(): void;
}

/** Lets each process resume the TLS sessions of the others. A change of the certificates ends the sessions, as in a single process. */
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
