/**
 * The client's side of TLS. {@link Trust} alone verifies servers and shows no certificate; identity.ts adds
 * one.
 */
import { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import {
  checkServerIdentity,
  connect,
  createSecureContext,
  type ConnectionOptions,
  type PeerCertificate,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import { assert } from '../lib/assert.ts';
import { BatonError } from '../lib/errors.ts';
import { verificationProblem, WRONG_ROLE } from './certificate.ts';
import { canCarryTls } from './connect.ts';
import { certificatesIn } from './files.ts';
import { certifiedRole } from './roles.ts';

export interface ClientTls {
  /** Another object after the files have changed. */
  readonly context: SecureContext;
  /** As PEM. */
  readonly authorities: string;
  /** Decides whether a verified certificate is that of the server that was called. Undefined: it is. */
  checkServer(host: string, certificate: PeerCertificate): Error | undefined;
  /**
   * Begins TLS as the client. If the server's certificate is refused, the socket's error has the reason, and
   * `isCertificateError` holds.
   */
  secure(plain: Socket, host: string, options?: ConnectionOptions): TLSSocket;
}

/**
 * For connections to replicas. With the cluster's own authority, a replica is accepted at any address, and no
 * other process at all.
 */
export class Trust implements ClientTls {
  readonly context: SecureContext;
  readonly authorities: string;

  /** @param authorities PEM @throws BatonError `invalid-argument` */
  constructor(authorities: string) {
    // With an empty `ca`, Node would trust the system's authorities.
    if (certificatesIn(authorities).length === 0)
      throw new BatonError('invalid-argument', 'authority: not a PEM certificate', {
        fields: { path: 'authority' },
      });
    this.authorities = authorities;
    this.context = createSecureContext({ ca: authorities });
  }

  checkServer(host: string, certificate: PeerCertificate): Error | undefined {
    const role = certifiedRole(this.authorities, certificate);
    if (role === undefined) return checkServerIdentity(host, certificate);
    return role === 'replica' ? undefined : wrongRole(host, 'replica');
  }

  secure(plain: Socket, host: string, options: ConnectionOptions = {}): TLSSocket {
    const check = {
      checkServerIdentity: (_name: string, shown: PeerCertificate) => this.checkServer(host, shown),
    };
    return explaining(beginTls(plain, { ...options, ...verifying(this.context, host), ...check }), host);
  }
}

export const wrongRole = (host: string, role: string): Error =>
  Object.assign(new Error(`the server at ${host} is no ${role} of the cluster`), { code: WRONG_ROLE });

/** The only place that begins TLS on a client's socket. @param plain connected, or made by `connectTo` */
export function beginTls(plain: Socket, options: ConnectionOptions): TLSSocket {
  assert(canCarryTls(plain), 'a socket that is still connecting comes from connectTo');
  return connect({ ...options, socket: plain });
}

/** An address is not sent as a name (RFC 6066, section 3). */
export const serverNameOf = (host: string): string => (isIP(host) === 0 ? host : '');

export function verifying(secureContext: SecureContext, host: string): ConnectionOptions {
  return { secureContext, rejectUnauthorized: true, host, servername: serverNameOf(host) };
}

export function isCertificateError(error: unknown): error is Error {
  return error instanceof Error && error.name === 'CertificateError';
}

/**
 * Node's error names neither certificate nor date, and comes when the certificate cannot be read any more.
 */
export function explaining(socket: TLSSocket, host: string, log?: (line: string) => void): TLSSocket {
  let shown: Buffer | undefined;
  socket.prependOnceListener('secure', () => (shown = socket.getPeerCertificate().raw));
  return socket.prependOnceListener('error', (error: Error) => {
    if (shown === undefined || socket.authorized) return;
    error.name = 'CertificateError';
    error.message = `refused the server at ${host}: ${verificationProblem(new X509Certificate(shown), String(socket.authorizationError))}`;
    log?.(error.message);
  });
}
