/**
 * Builds the header `WWW-Authenticate` for a request whose bearer token is missing or rejected (RFC 6750,
 * section 3). gate.ts adds it to the error response, so that a client learns which token it needs.
 */
import type { HeaderList } from '../../ports/http-front.ts';
import type { ErrorReason } from '../http/answers.ts';

/**
 * The RFC's error code for each reason that concerns the credential. A request without a credential gets no
 * code.
 */
const ERROR_CODES: Partial<Record<ErrorReason, string>> = {
  'missing-credential': '',
  'invalid-credential': 'invalid_token',
  'insufficient-scope': 'insufficient_scope',
};
/**
 * Matches a value that needs no escapes in a quoted string. The length is limited so that two such values fit
 * into the 4 KiB that nginx has for response headers.
 */
const QUOTABLE = /^[\x20\x21\x23-\x5b\x5d-\x7e]{1,1024}$/;

/** Whether a rejection for this reason concerns the credential, and so gets the header. */
export const isChallenged = (reason: ErrorReason): boolean => reason in ERROR_CODES;

/**
 * Returns the header, or none for a reason that does not concern the credential. Parameters that are empty or
 * not `QUOTABLE` are left out.
 * @param metadataUrl leads an OAuth client to the issuer (RFC 9728, section 5.1)
 */
export function challengeOf(
  reason: ErrorReason,
  scopes: readonly string[] = [],
  metadataUrl = '',
): HeaderList {
  const error = ERROR_CODES[reason];
  if (error === undefined) return [];
  const parameters = Object.entries({ error, scope: scopes.join(' '), resource_metadata: metadataUrl })
    .filter(([, value]) => QUOTABLE.test(value))
    .map(([name, value]) => `${name}="${value}"`);
  return [['www-authenticate', `Bearer ${parameters.join(', ')}`.trimEnd()]];
}
