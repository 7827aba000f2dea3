/** Certificates for callers, and the state of their orders (docs/internals/adr/0050-https.md). All times are wall clock. */

/** Encrypted like the value of a secret. */
export interface Encrypted {
  /** The id of its data key. */
  readonly dataKey: string;
  /** Base64. */
  readonly ciphertext: string;
}

/** The fields by which a certificate is chosen for a host. */
export interface Selectable {
  /** The start of the SHA-256 of its chain, in hexadecimal. */
  readonly fingerprint: string;
  /** Hosts and wildcards, in lower-case ASCII. */
  readonly names: readonly string[];
  readonly notAfterMs: number;
  readonly isUploaded: boolean;
}

/** The public part of a certificate. */
export interface Chain extends Omit<Selectable, 'isUploaded'> {
  /** PEM, the server's certificate first. */
  readonly chain: string;
  readonly issuer: string;
  readonly notBeforeMs: number;
  /** Identifies it to its authority (RFC 9773, section 4.1). Empty: it has no authority key identifier. */
  readonly renewalId: string;
}

export interface Certificate extends Chain, Selectable {
  /** PEM. */
  readonly key: Encrypted;
  readonly storedMs: number;
  /** The directory of the authority from which it was ordered. Empty: it was uploaded. */
  readonly directory: string;
  /** Of the token that uploaded it. */
  readonly prefix: string;
}

/** A data plane's copy. */
export interface ServedCertificate extends Selectable {
  /** The private key and the chain. On the bus it is sealed for one data plane. */
  readonly pem: Uint8Array;
}

export interface AcmeOptions {
  readonly directory: string;
  readonly email: string;
  /** The roots that verify the directory, as PEM. Empty: the system's. */
  readonly ca: string;
  /** The name server for the check before an order, as `address:port`. Empty: the system's. */
  readonly resolver: string;
  readonly skipsCheck: boolean;
  readonly ignoresRateLimits: boolean;
}

export interface AcmeAccount extends AcmeOptions {
  /** A disabled account orders nothing, and is kept for the next `https enable`. */
  readonly isEnabled: boolean;
  /** Empty: the authority has lost the account, which is registered again. */
  readonly url: string;
  readonly terms: string;
  readonly key: Encrypted;
  /** Of the public key (RFC 7638). Data planes answer challenges with it. */
  readonly thumbprint: string;
  /** External account binding (RFC 8555, section 7.3.4). */
  readonly binding?: { readonly keyId: string; readonly hmacKey: Encrypted } | undefined;
}

/** A wait after failures. */
export interface Backoff {
  /** In a row. */
  readonly failures: number;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly reason: string;
  readonly isRateLimit: boolean;
}

/** The authority's advice on the renewal of a certificate (RFC 9773). */
export interface RenewalAdvice {
  /** Absent: it gave none. */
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
  /** Orders that the authority has rejected. */
  readonly rejections?: number | undefined;
}

/** Absent fields change nothing. */
export interface HttpsEdit {
  /** Null removes it. */
  readonly account?: AcmeAccount | null;
  /** Holds back all requests to the authority. Null ends it. */
  readonly pause?: Backoff | null;
  readonly certificates?: readonly Certificate[];
  /** Fingerprints of certificates. */
  readonly removed?: readonly string[];
  readonly orders?: readonly HostOrder[];
  /** Hosts whose orders are removed. */
  readonly closed?: readonly string[];
  /** By budget: when it is full again (core/https/budgets.ts). 0 removes it. */
  readonly budgets?: Readonly<Record<string, number>>;
}

/** The ports on which a data plane serves browsers, as they reach them. 0: it does not listen there. */
export interface PublicPorts {
  readonly https: number;
  readonly http: number;
}

/** A data plane asks for the certificates that it lacks. */
export interface CertificatePull {
  readonly sealingKey: string;
  /** Fingerprints. */
  readonly held: readonly string[];
}

export interface CertificatePage {
  /** Empty: the data plane has all that the leader can send, and the other fields apply. */
  readonly added: readonly ServedCertificate[];
  readonly removed: readonly string[];
  /** As in beacons. Undefined: the leader cannot decrypt some keys. */
  readonly digest: number | undefined;
  /** Of the account. Empty: challenges are not answered. */
  readonly thumbprint: string;
}

/** The setting `hsts` (RFC 6797). */
export interface Hsts {
  /** Seconds. */
  readonly maxAge: number;
  readonly includeSubDomains?: true;
  readonly preload?: true;
}

/** RFC 8555, section 8.3. */
export const CHALLENGE_PATH = '/.well-known/acme-challenge/';
