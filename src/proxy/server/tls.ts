/**
 * The certificates that the setting `caller.tls` names for a data plane's listener. They are read again when
 * their files change. front.ts and public-tls.ts choose among them by the host name in a caller's handshake
 * (SNI).
 */
import type { X509Certificate } from 'node:crypto';
import type { SecureContext, SecureContextOptions, Server } from 'node:tls';
import type { Logger } from '../../ports/system.ts';
import { dateProblem } from '../../tls/certificate.ts';
import { CIPHERS } from '../../tls/ciphers.ts';
import { readKeyPair, watchCertificates, type KeyPair, type KeyPairFiles } from '../../tls/files.ts';

const RSA_SIGNATURES = ['rsa_pss_rsae', 'rsa_pss_pss', 'rsa_pkcs1'].flatMap((scheme) =>
  [256, 384, 512].map((bits) => `${scheme}_sha${bits}`),
);
const EC_SIGNATURES = ['ecdsa_secp256r1_sha256', 'ecdsa_secp384r1_sha384', 'ecdsa_secp521r1_sha512'];

/** The TLS options of a server for callers, apart from its certificates. */
export const CALLER_CONTEXT: SecureContextOptions = {
  // A TLS session can be resumed only by a server with the same `sessionIdContext`. Node's default depends on
  // the arguments of the process, so a fixed one is set.
  sessionIdContext: 'baton',
  ciphers: CIPHERS,
};

export class Certificates {
  /** Stops watching the files. */
  readonly close: () => void;
  #loaded: readonly KeyPair[] = [];
  readonly #servers = new Set<Server>();

  /** @throws BatonError `invalid-argument` that names the file */
  constructor(files: readonly KeyPairFiles[], logger: Logger) {
    const reload = (): void => {
      this.#loaded = files.map((pair, i) => replacing(this.#loaded[i], readKeyPair(pair, `caller.tls.${i}`)));
      for (const server of this.#servers) this.serve(server);
    };
    reload();
    const paths = files.flatMap(({ cert, key }) => [cert, key]);
    this.close = watchCertificates({ paths, certificates: () => this.all, reload }, logger);
  }

  get all(): readonly X509Certificate[] {
    return this.#loaded.map(({ certificate }) => certificate);
  }

  get first(): SecureContext | undefined {
    return this.#loaded[0]?.context;
  }

  /**
   * Makes the first certificate the server's default, for callers that name no host or an unknown one. It is
   * set again after each reload.
   */
  serve(server: Server): void {
    this.#servers.add(server);
    const [first] = this.#loaded;
    if (first !== undefined)
      server.setSecureContext({ ...first.pem, ...CALLER_CONTEXT, ...preferenceOf(this.all) });
  }

  /** Returns the TLS context of the first certificate that covers this host name, if any. */
  contextFor(name: string): SecureContext | undefined {
    return this.#loaded.find(({ certificate }) => certificate.checkHost(name) !== undefined)?.context;
  }
}

/**
 * Returns options that rank the default certificate's type of key last, if there are both RSA and EC keys.
 * Node adds the certificate that SNI has chosen beside a default one with another type of key, and OpenSSL
 * then takes the type that it prefers (https://github.com/nodejs/node/issues/54235). With this ranking, that
 * is the chosen certificate.
 */
function preferenceOf(all: readonly X509Certificate[]): SecureContextOptions {
  const types = all.map(({ publicKey }) => publicKey.asymmetricKeyType);
  if (!types.includes('rsa') || !types.includes('ec')) return {};
  const isRsa = types[0] === 'rsa';
  const signatures = isRsa ? [...EC_SIGNATURES, ...RSA_SIGNATURES] : [...RSA_SIGNATURES, ...EC_SIGNATURES];
  return {
    sigalgs: [...signatures, 'ed25519', 'ed448'].join(':'),
    // In TLS 1.2 the cipher suite decides. `+` moves suites to the end.
    ciphers: `${CIPHERS}:+${isRsa ? 'aRSA' : 'aECDSA'}`,
  };
}

/**
 * Returns the key pair to use after a reload.
 * @throws if the present certificate is within its dates of validity, and the next is not
 */
function replacing(present: KeyPair | undefined, next: KeyPair): KeyPair {
  const problem = dateProblem(next.certificate);
  if (problem === undefined || present === undefined || dateProblem(present.certificate) !== undefined)
    return next;
  throw new Error(problem);
}
