/** One connection to one NATS server. It does not reconnect: link.ts chooses the next server. */
import type { X509Certificate } from 'node:crypto';
import { on, once } from 'node:events';
import type { Socket } from 'node:net';
import { connect, type NatsConnection, type TlsOptions } from 'nats';
import { explain } from '../../lib/errors.ts';
import { joinHostPort, withoutBrackets, type HostPort } from '../../lib/host-port.ts';
import { datedName } from '../../tls/certificate.ts';
import { connectTo, workingAddress } from '../../tls/connect.ts';
import type { Identity } from '../../tls/identity.ts';

export interface Login {
  readonly user: string;
  readonly password: string;
  /** Shown in the server's monitoring. */
  readonly name: string;
  /** With it, a server without TLS is refused before it hears the password. */
  readonly identity?: Identity | undefined;
  /** Between two pings; three without a response end the connection. */
  readonly pingMs?: number;
}

/** Short, so that the next server is tried soon if this one is down. */
const GREETING_MS = 2_000;
/**
 * A server that has greeted is up. On a slow machine, handshakes that are abandoned early keep it too busy to
 * complete any.
 */
const HANDSHAKE_MS = 30_000;
const PING_INTERVAL_MS = 500;
export const PINGS_OUT = 2;
const DEFAULT_PORT = 4222;

/**
 * A server with `pinned_certs` completes the handshake with any other key, and then closes the connection
 * without a reason.
 */
export class KeyRefusedError extends Error {}

export const inboxOf = ({ user }: Login): string => `_INBOX_${user}`;

export function addressOf(server: string): HostPort {
  const url = new URL(server.includes('://') ? server : `nats://${server}`);
  return { host: withoutBrackets(url.hostname), port: Number(url.port || DEFAULT_PORT) };
}

export async function dial(server: string, login: Login): Promise<NatsConnection> {
  const { user, password, name, identity } = login;
  const address = addressOf(server);
  const { host } = address;
  await probe(address, identity);
  // The client would wait at each dead address of a name. With an identity, it verifies the name wherever it
  // connects.
  const working = identity && (await workingAddress(address, AbortSignal.timeout(GREETING_MS)));
  return connect({
    servers: working === undefined ? server : joinHostPort(working.address, address.port),
    user,
    pass: password,
    name,
    inboxPrefix: inboxOf(login),
    reconnect: false,
    ignoreClusterUpdates: true,
    pingInterval: login.pingMs ?? PING_INTERVAL_MS,
    maxPingOut: PINGS_OUT,
    timeout: HANDSHAKE_MS,
    // By itself the client ignores the scheme.
    ...(server.startsWith('tls:') && { tls: {} }),
    // The client hands these to node:tls. By itself it would check the certificate of an address against
    // "localhost".
    ...(identity && { tls: identity.clientOptions(host) as TlsOptions, resolve: false }),
    // Otherwise the client captures a stack trace for each request.
    noAsyncTraces: true,
  }).catch((error: unknown) => {
    // The client reports a login that was too slow like a wrong password.
    if (/authentication timeout/i.test(explain(error)))
      throw new Error('the login took longer than the server’s authorization timeout');
    // In TLS 1.3 this alert comes after the client has finished its handshake.
    const alert = /alert ([a-z ]+)/.exec(explain(error))?.[1];
    if (identity === undefined) throw error;
    const name = datedName(identity.certificate);
    if (alert !== undefined) throw new KeyRefusedError(`${name} is refused by the server: ${alert}`);
    // The probe has just succeeded. The client reports a connection that ends without an error as refused.
    if (!/ECONNRESET|EPIPE|closed|connection refused$/i.test(explain(error))) throw error;
    throw new KeyRefusedError(
      `the server closes the connection after the TLS handshake: the key of ${name} may be revoked, or missing from pinned_certs`,
    );
  });
}

/**
 * Waits for the server's greeting, after which TLS begins
 * (https://docs.nats.io/reference/reference-protocols/nats-protocol#info). The client would keep its socket
 * to a server that never greets, and does not say what is wrong with a certificate.
 * @param identity `any`: TLS is not checked
 * @returns the server's certificate, if it was checked
 */
export async function probe(
  address: HostPort,
  identity: Identity | 'any' | undefined,
): Promise<X509Certificate | undefined> {
  let signal = AbortSignal.timeout(GREETING_MS);
  let late = `no response in ${GREETING_MS} ms`;
  let socket: Socket = connectTo(address);
  try {
    socket.once('end', () => socket.destroy(new Error('the connection closed')));
    let greeting = '';
    for await (const [bytes] of on(socket, 'data', { signal })) {
      greeting += String(bytes);
      if (greeting.includes('\n')) break;
    }
    if (identity === 'any') return undefined;
    if (identity === undefined) {
      if (greeting.includes('"tls_verify":true'))
        throw new Error('the server requires a certificate: set tls');
      return undefined;
    }
    if (!/"tls_(required|available)":true/.test(greeting)) throw new Error('the server does not support TLS');
    signal = AbortSignal.timeout(HANDSHAKE_MS);
    late = `no TLS handshake in ${HANDSHAKE_MS} ms`;
    const secure = identity.secure(socket, address.host);
    socket = secure;
    await once(secure, 'secureConnect', { signal });
    return secure.getPeerX509Certificate();
  } catch (error) {
    throw signal.aborted ? new Error(late) : error;
  } finally {
    socket.on('error', () => undefined);
    // In the next turn the last message of a handshake has left, and the server logs no error.
    setImmediate(() => socket.destroy());
  }
}
