/**
 * A certificate of the cluster's authority with its key: what a process or an operator shows on both ends of connections.
 *
 *   TL1  only the authorities of its own file are trusted, not the system's;
 *   TL2  a client sends nothing to a server whose certificate is not valid for the host that it called;
 *   TL3  a server completes every handshake, so that it can tell a client why it is refused. It must ask `refusalOf` before it serves.
 */
import { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import {
  connect,
  type ConnectionOptions,
  type SecureContext,
  type Server,
  type TlsOptions,
  type TLSSocket,
} from 'node:tls';
import { BatonError } from '../lib/errors.ts';
import type { Logger } from '../ports/system.ts';
import { dateProblem, fromAnotherAuthority, roleProblem, verificationProblem } from './certificate.ts';
import {
  certificatesIn,
  readKeyPair,
  readPem,
  watchCertificates,
  type KeyPair,
  type TlsFiles,
} from './files.ts';

/** TL3 */
export const SERVER_OPTIONS: TlsOptions = {
  requestCert: true,
  rejectUnauthorized: false,
  handshakeTimeout: 10_000,
};

export const CERTIFICATE_HINT = 'see docs/operate/tls.md for how to create and renew certificates';

/** Within this time each failure is logged once, and no more than so many. */
const TELL_AGAIN_MS = 60_000;
const MOST_TOLD = 32;

interface Loaded extends KeyPair {
  /** From its own to the authority's. */
  readonly chain: readonly X509Certificate[];
}

export class Identity {
  readonly #logger: Logger | undefined;
  readonly #servers = new Set<Server>();
  readonly #told = new Set<string>();
  #loaded: Loaded;

  /**
   * @param logger of a process that stays: then files that change are taken up
   * @param role the one that others demand of it
   * @throws BatonError `invalid-argument` that names the file
   */
  constructor(files: TlsFiles, logger?: Logger, role?: string) {
    this.#logger = logger;
    this.#loaded = load(files, role);
    if (logger === undefined) return;
    const reload = (): void => {
      this.#loaded = load(files, role);
      for (const server of this.#servers) server.setSecureContext(this.#loaded.pem);
    };
    watchCertificates(
      { paths: [files.ca, files.cert, files.key], certificates: () => this.#loaded.chain, reload },
      logger,
    );
  }

  /** Another object after the files have changed. */
  get context(): SecureContext {
    return this.#loaded.context;
  }

  get certificate(): X509Certificate {
    return this.#loaded.certificate;
  }

  /** The authorities, as PEM. */
  get authorities(): string {
    return this.#loaded.pem.ca ?? '';
  }

  /** @param server made with SERVER_OPTIONS */
  serve<S extends Server>(server: S): S {
    this.#servers.add(server);
    server.setSecureContext(this.#loaded.pem);
    // Node leaves a connection open whose handshake has timed out.
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    return server;
  }

  /** @param role the one that the certificate must have @returns undefined: the client may be served */
  refusalOf(socket: TLSSocket, role?: string): string | undefined {
    const problem = clientProblem(socket, role);
    if (problem !== undefined) this.tell(`refused a client at ${socket.remoteAddress}: ${problem}`);
    return problem;
  }

  /** TL2. An address is not sent as a name (RFC 6066, section 3). */
  clientOptions(host: string): ConnectionOptions {
    return {
      secureContext: this.context,
      rejectUnauthorized: true,
      host,
      servername: isIP(host) === 0 ? host : '',
    };
  }

  /** Begins TLS as the client. If the server's certificate is refused, the socket's error says why, and `isCertificateError` holds. */
  secure(plain: Socket, host: string, options: ConnectionOptions = {}): TLSSocket {
    return explaining(connect({ ...options, ...this.clientOptions(host), socket: plain }), host, (line) =>
      this.tell(line),
    );
  }

  /** Logs a failure of a connection, which may come again with every request. */
  tell(line: string): void {
    if (this.#told.has(line) || this.#told.size >= MOST_TOLD) return;
    this.#told.add(line);
    setTimeout(() => this.#told.delete(line), TELL_AGAIN_MS).unref();
    this.#logger?.warn({}, line);
  }
}

export function isCertificateError(error: unknown): error is Error {
  return error instanceof Error && error.name === 'CertificateError';
}

/** Node's error names neither certificate nor date, and comes when the certificate cannot be read any more. */
export function explaining(socket: TLSSocket, host: string, tell?: (line: string) => void): TLSSocket {
  let shown: Buffer | undefined;
  socket.prependOnceListener('secure', () => (shown = socket.getPeerCertificate().raw));
  return socket.prependOnceListener('error', (error: Error) => {
    if (shown === undefined || socket.authorized) return;
    error.name = 'CertificateError';
    error.message = `refused the server at ${host}: ${verificationProblem(new X509Certificate(shown), String(socket.authorizationError))}`;
    tell?.(error.message);
  });
}

function clientProblem(socket: TLSSocket, role: string | undefined): string | undefined {
  // A resumed session counts as authorized without a certificate, and after its end.
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return 'a client certificate is required';
  if (!socket.authorized) return verificationProblem(certificate, String(socket.authorizationError));
  return roleProblem(certificate, role) ?? dateProblem(certificate);
}

function load(files: TlsFiles, role: string | undefined): Loaded {
  const wrong = (key: keyof TlsFiles, problem: string): BatonError =>
    new BatonError('invalid-argument', `${files[key]}: ${problem}`, {
      fields: { path: `tls.${key}` },
      hint: CERTIFICATE_HINT,
    });
  const ca = readPem(files.ca, 'tls.ca');
  const authorities = certificatesIn(ca);
  if (authorities.length === 0) throw wrong('ca', 'not a PEM file of certificates');
  if (!authorities.some(({ subject, issuer }) => subject === issuer))
    throw wrong('ca', 'the root certificate is missing');
  const pair = readKeyPair(files, 'tls', ca);
  const own = certificatesIn(pair.pem.cert);
  const issuers = authorities.filter((authority) => own.some((one) => one.verify(authority.publicKey)));
  const issuer = issuers.find((one) => dateProblem(one) === undefined) ?? issuers[0];
  if (issuer === undefined) throw wrong('cert', fromAnotherAuthority(pair.certificate));
  const ofRole = roleProblem(pair.certificate, role);
  if (ofRole !== undefined) throw wrong('cert', ofRole);
  const chain = [...own, issuer];
  for (const certificate of chain) {
    const problem = dateProblem(certificate);
    if (problem !== undefined) throw wrong(certificate === issuer ? 'ca' : 'cert', problem);
  }
  return { ...pair, chain };
}
