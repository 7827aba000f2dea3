/**
 * A certificate of the cluster's authority with its key: what a process or an operator shows on both ends of
 * connections.
 *
 *   TL1  only the authorities of its own file are trusted, not the system's;
 *   TL2  a client sends nothing to a server whose certificate is not valid for the host that it called;
 *   TL3  a server completes every handshake, so that it can tell a client why it is refused. It must ask
 *        `refusalOf` before it serves;
 *   TL4  a client's certificate is checked once, in the handshake. The connection outlives the certificate,
 *        but not its key's line in `tls.peers`.
 */
import { constants, createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import {
  checkServerIdentity,
  type ConnectionOptions,
  type PeerCertificate,
  type SecureContext,
  type Server,
  type TlsOptions,
  type TLSSocket,
} from 'node:tls';
import { BatonError } from '../lib/errors.ts';
import type { Logger } from '../ports/system.ts';
import {
  dateProblem,
  fromAnotherAuthority,
  keyHashOf,
  nameOf,
  roleProblem,
  verificationProblem,
} from './certificate.ts';
import { CIPHERS } from './ciphers.ts';
import {
  certificatesIn,
  readKeyPair,
  readPem,
  watchCertificates,
  type IdentityFiles,
  type KeyPair,
  type TlsFiles,
} from './files.ts';
import { Peers } from './peers.ts';
import { beginTls, explaining, verifying, type ClientTls } from './trust.ts';

/**
 * A server completes every handshake, so that it can tell a client why it is refused. It must call
 * `refusalOf` before it serves (TL3).
 */
export const SERVER_OPTIONS: TlsOptions = {
  requestCert: true,
  rejectUnauthorized: false,
  handshakeTimeout: 10_000,
};

export const CERTIFICATE_HINT =
  'see docs/operate/other-installations.md#certificates for how to create and renew certificates';

/** Within this time each failure is logged once, and no more than so many. */
const TELL_AGAIN_MS = 60_000;
const MOST_TOLD = 32;

interface Loaded extends KeyPair {
  /** From its own to the authority's. */
  readonly chain: readonly X509Certificate[];
  readonly authorities: string;
}

/** The result of a client's handshake. */
interface Client {
  readonly certificate: X509Certificate | undefined;
  /** Undefined: the certificate is accepted. */
  readonly problem: string | undefined;
}

const NO_CERTIFICATE: Client = { certificate: undefined, problem: 'a client certificate is required' };

export class Identity implements ClientTls {
  readonly #logger: Logger | undefined;
  readonly #servers = new Set<Server>();
  readonly #told = new Set<string>();
  readonly #clients = new WeakMap<TLSSocket, Client>();
  readonly #peers: Peers | undefined;
  #loaded: Loaded;

  /**
   * @param logger of a process that stays: then files that change are taken up
   * @param role the one that others demand of it
   * @throws BatonError `invalid-argument` that names the file
   */
  constructor(files: IdentityFiles, logger?: Logger, role?: string) {
    this.#logger = logger;
    this.#loaded = load(files, role);
    this.#peers = files.peers === undefined ? undefined : new Peers(files.peers, logger);
    if (logger === undefined) return;
    const reload = (): void => {
      this.#loaded = load(files, role);
      for (const server of this.#servers) this.#present(server);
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

  /** From its own certificate to the authority's. */
  get chain(): readonly X509Certificate[] {
    return this.#loaded.chain;
  }

  /**
   * The authorities, as PEM. Only certificates: clients receive this text, and the file may also hold a
   * private key.
   */
  get authorities(): string {
    return this.#loaded.authorities;
  }

  /** Undefined without `tls.peers`. */
  get peers(): Pick<Peers, 'has'> | undefined {
    return this.#peers;
  }

  /** Its private key, if the cluster admits processes by their keys. */
  get peerKey(): KeyObject | undefined {
    return this.#peers && createPrivateKey(this.#loaded.pem.key);
  }

  /** @param server made with SERVER_OPTIONS */
  serve<S extends Server>(server: S): S {
    this.#servers.add(server);
    this.#present(server);
    server.prependListener('secureConnection', (socket) => this.#clients.set(socket, this.#examine(socket)));
    // Node leaves a connection open whose handshake has timed out.
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    return server;
  }

  /**
   * Without tickets no session is resumed: a resumed one would bring back a certificate that has been renewed
   * since.
   */
  #present(server: Server): void {
    server.setSecureContext({
      ...this.#loaded.pem,
      ciphers: CIPHERS,
      secureOptions: constants.SSL_OP_NO_TICKET,
    });
  }

  /** Checks a client's certificate, once for each connection (TL4). */
  #examine(socket: TLSSocket): Client {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) return NO_CERTIFICATE;
    if (!socket.authorized)
      return { certificate, problem: verificationProblem(certificate, String(socket.authorizationError)) };
    if (this.#peers?.admit(keyHashOf(certificate.publicKey), socket) !== false)
      return { certificate, problem: undefined };
    const why = isOfClient(certificate) ? '' : ': its host is not a member of the cluster';
    return { certificate, problem: `the key of ${nameOf(certificate)} is not in tls.peers${why}` };
  }

  /** @param role the one that the certificate must have @returns undefined: the client may be served */
  refusalOf(socket: TLSSocket, role?: string): string | undefined {
    const client = this.#clients.get(socket) ?? NO_CERTIFICATE;
    const problem = client.problem ?? (client.certificate && roleProblem(client.certificate, role));
    if (problem !== undefined) this.tell(`refused a client at ${socket.remoteAddress}: ${problem}`);
    return problem;
  }

  /**
   * True for a client without a certificate, and for one with `OU=client` that is not accepted. A process is
   * never anonymous.
   */
  isAnonymous(socket: TLSSocket): boolean {
    const { certificate, problem } = this.#clients.get(socket) ?? NO_CERTIFICATE;
    return problem !== undefined && (certificate === undefined || isOfClient(certificate));
  }

  /** Returns an error if the server's certificate is not valid for the host that was called (TL2). */
  checkServer(host: string, certificate: PeerCertificate): Error | undefined {
    return checkServerIdentity(host, certificate);
  }

  /**
   * The options of a connection that sends nothing before the server's certificate is verified for this host
   * (TL2).
   */
  clientOptions(host: string): ConnectionOptions {
    return verifying(this.context, host);
  }

  secure(plain: Socket, host: string, options: ConnectionOptions = {}): TLSSocket {
    return explaining(beginTls(plain, { ...options, ...this.clientOptions(host) }), host, (line) =>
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

const isOfClient = (certificate: X509Certificate): boolean =>
  roleProblem(certificate, 'client') === undefined;

/**
 * The certificates from the holder's to an authority's. A file may have more, such as a cross-certificate for
 * clients that know only the previous authority; their dates do not matter here. Undefined: no authority has
 * signed any.
 */
function chainOf(
  own: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): X509Certificate[] | undefined {
  const chains = own.flatMap((one, i) =>
    authorities
      .filter(({ publicKey }) => one.verify(publicKey))
      .map((issuer) => [...own.slice(0, i + 1), issuer]),
  );
  return chains.find((chain) => chain.every((one) => dateProblem(one) === undefined)) ?? chains[0];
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
  const chain = chainOf(certificatesIn(pair.pem.cert), authorities);
  if (chain === undefined) throw wrong('cert', fromAnotherAuthority(pair.certificate));
  const ofRole = roleProblem(pair.certificate, role);
  if (ofRole !== undefined) throw wrong('cert', ofRole);
  for (const certificate of chain) {
    const problem = dateProblem(certificate);
    if (problem !== undefined) throw wrong(certificate === chain.at(-1) ? 'ca' : 'cert', problem);
  }
  return { ...pair, chain, authorities: authorities.join('') };
}
