/**
 * The types of HTTPS for callers: certificates, the ACME account and orders by which the leader obtains them
 * from an authority, and the messages that bring them to data planes (docs/internals/adr/0050-https.md). The
 * records are replicated, so any leader can continue an order, and core/https decides the steps. All times
 * are of the wall clock.
 *
 * An order is the process of obtaining one certificate. In a challenge, the authority fetches a path from the
 * host to check that it leads here. A budget tracks one of the authority's rate limits.
 */

/** A value that is encrypted like that of a secret (secret.ts). */
export interface Encrypted {
  /** The id of its data key. */
  readonly dataKey: string;
  /** The encrypted value, in base64. */
  readonly ciphertext: string;
}

/** The fields by which a certificate is chosen for a host. */
export interface Selectable {
  /** The start of the SHA-256 of its chain, in hexadecimal. */
  readonly fingerprint: string;
  /** The hosts and wildcards that it covers, in lower-case ASCII. */
  readonly names: readonly string[];
  readonly notAfterMs: number;
  readonly isUploaded: boolean;
}

/** The public part of a certificate. */
export interface Chain extends Omit<Selectable, 'isUploaded'> {
  /** The chain as PEM, with the server's certificate first. */
  readonly chain: string;
  readonly issuer: string;
  readonly notBeforeMs: number;
  /**
   * The id by which its authority knows it (RFC 9773, section 4.1). It is empty if the certificate has no
   * authority key identifier.
   */
  readonly renewalId: string;
}

export interface Certificate extends Chain, Selectable {
  /** The private key, as PEM. */
  readonly key: Encrypted;
  readonly storedMs: number;
  /**
   * The ACME directory (the URL of the API) of the authority that issued it. It is empty for an uploaded
   * certificate.
   */
  readonly directory: string;
  /** If it was uploaded, the prefix of function names to which the uploader's API token is limited. */
  readonly prefix: string;
}

/** A data plane's copy of a certificate. */
export interface ServedCertificate extends Selectable {
  /** The private key and the chain. On the bus it is sealed for one data plane. */
  readonly pem: Uint8Array;
}

export interface AcmeOptions {
  readonly directory: string;
  readonly email: string;
  /** The roots that verify the directory, as PEM. If it is empty, the system's are used. */
  readonly ca: string;
  /**
   * The name server for the check, before an order, that a host name leads here. It is written
   * `address:port`. If it is empty, the system's is used.
   */
  readonly resolver: string;
  readonly skipsCheck: boolean;
  readonly ignoresRateLimits: boolean;
}

export interface AcmeAccount extends AcmeOptions {
  /** A disabled account orders nothing, and stays for the next `https enable`. */
  readonly isEnabled: boolean;
  /** The account's URL. It is empty if the authority has lost the account, which is then registered again. */
  readonly url: string;
  readonly terms: string;
  readonly key: Encrypted;
  /** The thumbprint of the public key (RFC 7638). Data planes answer challenges with it. */
  readonly thumbprint: string;
  /** The external account binding (RFC 8555, section 7.3.4). */
  readonly binding?: { readonly keyId: string; readonly hmacKey: Encrypted } | undefined;
}

/** A wait after failures. */
export interface Backoff {
  /** The number of failures in a row. */
  readonly failures: number;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly reason: string;
  readonly isRateLimit: boolean;
}

/** The authority's advice on the renewal of a certificate (RFC 9773). */
export interface RenewalAdvice {
  /** The suggested time for the renewal, if the authority gave one. */
  readonly window?: { readonly startMs: number; readonly endMs: number } | undefined;
  readonly askAgainMs: number;
}

/** The progress towards a host's next certificate. It starts anew with each certificate. */
export interface HostOrder {
  readonly host: string;
  readonly advice?: RenewalAdvice | undefined;
  /** `baton cert renew` has made the renewal due. */
  readonly isRequested?: boolean | undefined;
  /** The next certificate has been charged to the budgets for certificates. */
  readonly isCharged?: boolean | undefined;
  /** An order at the authority, which any leader continues. */
  readonly placed?: { readonly url: string; readonly account: string; readonly key: Encrypted } | undefined;
  readonly backoff?: Backoff | undefined;
  /** The number of orders that the authority has rejected. */
  readonly rejections?: number | undefined;
}

/** One change of the replicated HTTPS state. Absent fields change nothing. */
export interface HttpsEdit {
  /** Null removes the account. */
  readonly account?: AcmeAccount | null;
  /** A pause delays all requests to the authority. Null ends it. */
  readonly pause?: Backoff | null;
  readonly certificates?: readonly Certificate[];
  /** The fingerprints of the certificates to remove. */
  readonly removed?: readonly string[];
  readonly orders?: readonly HostOrder[];
  /** The hosts whose orders are removed. */
  readonly closed?: readonly string[];
  /** For each budget, the time at which it is full again (budgets.ts). 0 removes the entry. */
  readonly budgets?: Readonly<Record<string, number>>;
}

/** The ports on which browsers reach a data plane. A port is 0 if it does not listen there. */
export interface PublicPorts {
  readonly https: number;
  readonly http: number;
}

/** A data plane asks for the certificates that it lacks. */
export interface CertificatePull {
  /** The data plane's public key, for which the leader encrypts the private keys. */
  readonly sealingKey: string;
  /** The fingerprints of the certificates that the data plane has. */
  readonly held: readonly string[];
}

export interface CertificatePage {
  /**
   * The certificates that the data plane lacks. If this is empty, it has all that the leader can send, and
   * only then do the other fields apply.
   */
  readonly added: readonly ServedCertificate[];
  readonly removed: readonly string[];
  /**
   * The digest of the certificates, as in beacons. It is undefined if the leader cannot decrypt some keys.
   */
  readonly digest: number | undefined;
  /** The thumbprint of the ACME account. If it is empty, challenges are not answered. */
  readonly thumbprint: string;
}

/** The setting `hsts` (RFC 6797). */
export interface Hsts {
  /** The lifetime of the policy, in seconds. */
  readonly maxAge: number;
  readonly includeSubDomains?: true;
  readonly preload?: true;
}

/** The path under which the authority fetches the answers to its challenges (RFC 8555, section 8.3). */
export const CHALLENGE_PATH = '/.well-known/acme-challenge/';
