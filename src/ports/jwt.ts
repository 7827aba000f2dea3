/** Fetches the public keys of a JWT issuer, and verifies tokens with them. */
import type { Claims } from '../core/access/jwt-claims.ts';
import type { JwtRule } from '../core/model/functions/access.ts';

export type JwtVerdict =
  /** Its signature and times are valid. `type`: the `typ` of its header. `expiresMs`: wall clock. */
  | { readonly kind: 'valid'; readonly claims: Claims; readonly type: unknown; readonly expiresMs: number }
  /** The key set may be outdated. */
  | { readonly kind: 'unknown-key' }
  /** `why` is sent to the caller. */
  | { readonly kind: 'invalid'; readonly why: string };

export interface KeySet {
  /** A JSON Web Key Set (RFC 7517, section 5). */
  readonly json: string;
}

export interface JwtPort {
  /**
   * Rejects if the issuer does not return a key set in time. Callers see the message of a `BatonError`, so it
   * has no configured address.
   */
  fetchKeySet(rule: JwtRule): Promise<KeySet>;
  /** Never rejects. */
  verify(token: string, keySet: KeySet, wallMs: number): Promise<JwtVerdict>;
}
