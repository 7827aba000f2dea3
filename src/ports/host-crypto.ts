/**
 * The cryptography of the table of hosts: the cluster key, and the certificate authority. Texts of keys and
 * certificates are PEM.
 */

export interface AuthorityText {
  readonly cert: string;
  readonly key: string;
}

export interface AuthorityFacts {
  readonly fingerprint: string;
  readonly expiresMs: number;
}

/** Empty for a process that the host does not have. */
export interface PerProcess {
  readonly nats: string;
  readonly controlPlane: string;
  readonly dataPlane: string;
  readonly worker: string;
}

/** As the API's message of this name. */
export interface HostIssuer extends AuthorityText {
  /** Newest first. */
  readonly crossCertificates: readonly string[];
  readonly lifetimeMs: number;
  readonly apiNames: readonly string[];
  readonly callerNames: readonly string[];
}

export interface CertifiedHost {
  readonly address: string;
  readonly publicAddress?: string | undefined;
  readonly number: number;
  readonly publicKeys: PerProcess;
}

/** As the API's message of this name. */
export interface HostCertificates {
  readonly chains: PerProcess;
  readonly expiresMs: number;
  readonly issuer: string;
}

export interface HostCrypto {
  /** Hexadecimal, like the other keys and secrets here. */
  readonly clusterKey: string;
  /** A `context` is authenticated: a text that was sealed in one context does not open in another. */
  seal(context: string, text: string): string;
  /** @throws BatonError `damaged` */
  open(context: string, sealed: string): string;
  /** A keyed hash. */
  sign(text: string): string;
  /** 32 random bytes. */
  newSecret(): string;
  /** The keys in this replica's key file for secrets, newest first. */
  secretsKeys(): readonly string[];
  factsOf(cert: string): AuthorityFacts;
  successorOf(authority: AuthorityText, nowMs: number): Promise<AuthorityText & { readonly cross: string }>;
  certifyHost(issuer: HostIssuer, host: CertifiedHost, nowMs: number): Promise<HostCertificates>;
}
