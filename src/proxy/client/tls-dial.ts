/**
 * Parses `tls:` addresses, and opens TLS connections to other processes of the cluster.
 *
 * `tls:host:port` is another data plane, to which dial.ts and h2-session.ts connect with `dialTls`.
 * `tls:host:port/sandbox` is a sandbox behind its worker's TLS listener, the entry (tls-listener/entry.ts),
 * to which entry-connection.ts connects. This file also has the reasons with which an entry refuses a stream.
 */
import { Socket, type LookupFunction } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import { hostAndPort } from '../../lib/host-port.ts';
import { readUptime } from '../../lib/uptime.ts';
import { connectTo } from '../../tls/connect.ts';
import type { Identity } from '../../tls/identity.ts';

/**
 * After this long without a byte, TCP's keep-alive checks whether the other host is still there. A response
 * may be silent for hours.
 */
export const PROBE_MS = 30_000;

/**
 * The sandbox id that a probe asks for, when a data plane checks whether it can reach a worker. No sandbox
 * has this id, so an entry refuses it once it has accepted the certificate. The entry sends its uptime as the
 * reason.
 */
export const PROBE_ID = 'probe';

/** An entry's reason for a refusal if the sandbox has ended. That is no fault, so it is not logged. */
export const NO_SANDBOX = 'the sandbox does not accept connections';

/**
 * An entry's reason for a refusal if the sandbox's backlog is full, or the worker has no descriptor left. The
 * sandbox is not to blame. Data planes of other releases compare this text, so it must not be reworded.
 */
export const OVERLOADED = 'there is no room for a connection';

/**
 * The part of this process's TLS identity that a client needs. `secure` begins TLS on a connection, and
 * `tell` logs a failure. `context` changes when the TLS files are reloaded.
 */
export type TlsClient = Pick<Identity, 'secure' | 'tell'> & Partial<Pick<Identity, 'context'>>;

export const isTls = (address: SandboxAddress): boolean => address.startsWith('tls:');

/** Returns the `host:port` of a `tls:` address, and undefined for any other address. */
export const listenerOf = (address: SandboxAddress): string | undefined =>
  isTls(address) ? address.slice('tls:'.length).split('/', 1)[0] : undefined;

/** Returns the sandbox id in an address behind an entry, and undefined for any other address. */
export const sandboxOf = (address: SandboxAddress): string | undefined =>
  isTls(address) ? address.split('/')[1] : undefined;

/**
 * Opens a TLS connection with this process's identity.
 * @param listener the server's `host:port`
 * @param protocol the protocol's name in ALPN
 */
export function connectTls(
  listener: string,
  identity: TlsClient,
  lookup: LookupFunction,
  protocol: string,
): TLSSocket {
  const { host, port } = hostAndPort(listener);
  const plain = connectTo({
    host,
    port,
    lookup,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: PROBE_MS,
  });
  return identity.secure(plain, host, { ALPNProtocols: [protocol] });
}

/**
 * Returns the error for an entry's refusal. It also logs the refusal, unless the sandbox has ended or the
 * refusal is the response to a probe.
 */
export function refusalError(reason: string, listener: string, identity: TlsClient): Error {
  if (reason !== NO_SANDBOX && readUptime(reason) === undefined)
    identity.tell(`the worker at ${listener} rejected this data plane: ${reason}`);
  return Object.assign(new Error(reason), { code: reason === OVERLOADED ? 'EAGAIN' : 'ECONNREFUSED' });
}

/**
 * Connects to another data plane.
 * @param onOpen is called after the handshake. If the socket closes before that, no request has reached the
 * peer.
 */
export function dialTls(
  address: SandboxAddress,
  identity: TlsClient | undefined,
  lookup: LookupFunction,
  protocol: 'h2' | 'http/1.1',
  onOpen: () => void,
): Socket {
  if (identity === undefined)
    return new Socket().destroy(new Error(`${address} requires tls in this data plane's configuration`));
  return connectTls(address.slice('tls:'.length), identity, lookup, protocol).once('secureConnect', onOpen);
}
