/** The header `WWW-Authenticate` of a refused bearer token (RFC 6750, section 3). */
import type { HeaderList } from '../../ports/http-front.ts';
import type { ErrorReason } from '../http/answers.ts';

/** A request without a credential gets no error code. */
const ERROR_CODES: Partial<Record<ErrorReason, string>> = {
  'missing-credential': '',
  'invalid-credential': 'invalid_token',
  'insufficient-scope': 'insufficient_scope',
};
/** A value that needs no escapes in a quoted string. Two fit into the 4 KiB that nginx has for response headers. */
const QUOTABLE = /^[\x20\x21\x23-\x5b\x5d-\x7e]{1,1024}$/;

export const isChallenged = (reason: ErrorReason): boolean => reason in ERROR_CODES;

/**
 * Returns no header for a refusal that does not concern the credential.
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
