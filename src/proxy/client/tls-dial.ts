/**
 * A connection to `tls:host:port`, another data plane, or to `tls:host:port/sandbox`, a sandbox behind its worker's entry
 * (sandbox/tls-listener/entry.ts). The entry is sent the sandbox's id in a line. It answers an empty line once it is connected, or one with a reason.
 * Requests reach an entry this way only if it has no multiplexing (entries.ts).
 */
import { Socket, type LookupFunction } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import { hostAndPort } from '../../lib/host-port.ts';
import { readUptime } from '../../lib/uptime.ts';
import { connectTo } from '../../tls/connect.ts';
import type { Identity } from '../../tls/identity.ts';

/** After this long without a byte, TCP asks whether the other host is still there. An answer may say nothing for hours. */
export const PROBE_MS = 30_000;

/** No sandbox has this id, so an entry refuses it once it has accepted the certificate. The reason is its uptime. */
export const PROBE_ID = 'probe';

/** The reason that is no fault: the sandbox has ended. */
export const NO_SANDBOX = 'the sandbox does not accept connections';

/**
 * The sandbox is not to blame: its backlog is full, or its worker has no descriptor left.
 * Data planes of other releases compare this text, so it must not be reworded.
 */
export const OVERLOADED = 'there is no room for a connection';

/** Begins TLS on a connection, and logs failures. */
export type TlsClient = Pick<Identity, 'secure' | 'tell'> & Partial<Pick<Identity, 'context'>>;

export const isTls = (address: SandboxAddress): boolean => address.startsWith('tls:');

/** The `host:port` of a `tls:` address; undefined for any other. */
export const listenerOf = (address: SandboxAddress): string | undefined =>
  isTls(address) ? address.slice('tls:'.length).split('/', 1)[0] : undefined;

/** The id in the address of a sandbox behind an entry; undefined for any other. */
export const sandboxOf = (address: SandboxAddress): string | undefined =>
  isTls(address) ? address.split('/')[1] : undefined;

/** @param listener `host:port` @param protocol its name in ALPN */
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

/** The error for an entry's refusal, which is logged unless the sandbox has just ended or it answers a probe. */
export function refusalError(reason: string, listener: string, identity: TlsClient): Error {
  if (reason !== NO_SANDBOX && readUptime(reason) === undefined)
    identity.tell(`the worker at ${listener} rejected this data plane: ${reason}`);
  return Object.assign(new Error(reason), { code: reason === OVERLOADED ? 'EAGAIN' : 'ECONNREFUSED' });
}

/** Connects to a data plane. @param onOpen nothing has reached it if the socket closes before. */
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
