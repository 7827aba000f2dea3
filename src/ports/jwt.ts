/** Fetches the public keys of a JWT issuer, and verifies tokens with them. */
import type { JwtRule } from '../core/model/access.ts';

export type JwtVerdict =
  /** `expiresMs`: wall clock. */
  | { readonly kind: 'valid'; readonly subject: string; readonly expiresMs: number }
  /** The key set may be outdated. */
  | { readonly kind: 'unknown-key' }
  /** `why` is sent to the caller. */
  | { readonly kind: 'invalid'; readonly why: string };

export interface KeySet {
  /** A JSON Web Key Set (RFC 7517, section 5). */
  readonly json: string;
}

export interface JwtPort {
  /** Rejects if the issuer does not return a key set in time. */
  fetchKeySet(rule: JwtRule): Promise<KeySet>;
  /** Never rejects. */
  verify(token: string, keySet: KeySet, rule: JwtRule, wallMs: number): Promise<JwtVerdict>;
}
