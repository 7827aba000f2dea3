/** A client of a certificate authority (RFC 8555), and the check that precedes an order. */
import type { CheckResult } from '../core/https/checks.ts';
import type { AcmeFailure } from '../core/https/failures.ts';
import type { AcmeOptions, Chain, RenewalAdvice } from '../core/model/cluster/https.ts';

export class AcmeError extends Error {
  override readonly name = 'AcmeError';
  readonly failure: AcmeFailure;

  constructor(failure: AcmeFailure) {
    super(failure.reason);
    this.failure = failure;
  }
}

/** Not `instanceof`: the adapter is a bundle of its own, with its own copy of the class. */
export const isAcmeError = (error: unknown): error is AcmeError =>
  error instanceof Error && error.name === 'AcmeError';

export interface AcmeLogin extends Pick<AcmeOptions, 'directory' | 'email' | 'ca'> {
  /** PEM. */
  readonly key: string;
  /** Empty: the account is not registered yet. */
  readonly url: string;
  readonly binding: { readonly keyId: string; readonly hmacKey: string } | undefined;
}

/** Each method sends a bounded number of requests, and rejects with AcmeError. */
export interface AcmeSession {
  /** Creates the account, or finds that of the key. It agrees to the terms. */
  register(): Promise<{ readonly url: string; readonly terms: string }>;
  /** @param replaces the `renewalId` of the previous certificate, or empty @returns the URL of the order */
  place(host: string, replaces: string): Promise<string>;
  /**
   * Takes the next step of an order, from the state that the authority reports.
   * @param key of the certificate, as PEM
   */
  advance(
    url: string,
    host: string,
    key: string,
  ): Promise<Chain | { readonly retryAfterMs: number | undefined }>;
  /** The window is absent if the authority gives no advice. */
  askAdvice(
    renewalId: string,
  ): Promise<Pick<RenewalAdvice, 'window'> & { readonly retryAfterMs: number | undefined }>;
}

export interface CheckOptions extends Pick<AcmeOptions, 'resolver'> {
  readonly thumbprint: string;
  /** The data planes that answer challenges: their names or addresses, and their ports for plain HTTP. */
  readonly listeners: readonly {
    readonly host: string;
    readonly port: number;
    /** The host of its URL for callers, if that is another. */
    readonly publicHost?: string;
  }[];
}

export interface Acme {
  /** A private key, as PEM. */
  newKey(): string;
  thumbprintOf(key: string): string;
  /** By the Public Suffix List. */
  readonly registeredDomain: (host: string) => string;
  open(login: AcmeLogin): AcmeSession;
  /** Requests a challenge from each address of the host. It never rejects. */
  check(host: string, options: CheckOptions): Promise<CheckResult>;
}
