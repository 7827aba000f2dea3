/**
 * Parses two inputs for HTTPS (docs/functions/domains.md#https): the function setting `hsts`, for
 * settings.ts, and the options of `baton https enable`, for the API call `enableHttps`.
 *
 * `hsts` sets the header Strict-Transport-Security. The options describe an account at an ACME authority,
 * such as Let's Encrypt, whose API is identified by the URL of its directory.
 */
import { isIP } from 'node:net';
import { z } from 'zod';
import { isPublicAuthority } from '../../core/https/public-authorities.ts';
import type { Hsts } from '../../core/model/cluster/https.ts';
import { hostAndPort, joinHostPort, withoutBrackets } from '../../lib/host-port.ts';
import { limits } from '../../lib/limits.ts';
import { isMap } from '../../lib/objects.ts';
import { millisecondsOf } from '../../lib/quantities.ts';
import { certificatesIn } from '../../tls/files.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { EnableRequest } from '../server/https-backend.ts';
import { invalidField } from './invalid.ts';
import { truthOf } from '../../lib/truth.ts';

const LETS_ENCRYPT = 'https://acme-v02.api.letsencrypt.org/directory';
const YEAR_SECONDS = 31_536_000;
const MAX_AGE_SECONDS = 10 * YEAR_SECONDS;
const HSTS_HINT =
  'write true, a time such as 180d, or { maxAge: 365d, includeSubDomains: true, preload: true }';
const MAX_TEXT_CHARS = 2_048;
const DNS_PORT = 53;

/** Converts a duration to seconds. A plain number already is seconds, as in the header. */
function secondsOf(written: unknown): unknown {
  if (typeof written !== 'string') return written;
  return /^\d+$/.test(written) ? Number(written) : (millisecondsOf(written) ?? Number.NaN) / 1_000;
}

const flag = z.preprocess(truthOf, z.boolean('write true or false')).optional();

/** The schema of `hsts` as a map. `hsts` below also accepts true, false and a time. */
export const hstsRule: z.ZodType<Hsts> = z
  .strictObject({
    maxAge: z.preprocess(secondsOf, z.int(HSTS_HINT).min(0).max(MAX_AGE_SECONDS)).default(YEAR_SECONDS),
    includeSubDomains: flag,
    preload: flag,
  })
  .transform(({ maxAge, includeSubDomains, preload }): Hsts => ({
    maxAge,
    ...(includeSubDomains === true && { includeSubDomains }),
    ...(preload === true && { preload }),
  }));

export const hsts: z.ZodType<Hsts | false> = z.unknown().transform((written, context) => {
  const truth = truthOf(written);
  if (truth === false) return false;
  const result = hstsRule.safeParse(isMap(written) ? written : truth === true ? {} : { maxAge: written });
  if (result.success) return result.data;
  const isTooLong = result.error.issues.some(({ code }) => code === 'too_big');
  context.addIssue(isTooLong ? `must be at most ${MAX_AGE_SECONDS} s (ten years)` : HSTS_HINT);
  return z.NEVER;
});

/**
 * Validates the options of the ACME account.
 * @param present the ACME directory of the cluster's present account
 * @throws BatonError `invalid-argument` that names the field
 */
export function enableRequestOf(
  request: api.EnableHttpsRequest,
  present: string = LETS_ENCRYPT,
): EnableRequest {
  const { email, eabKeyId, eabHmacKey } = request;
  // A forgotten `--directory` must not switch the cluster to Let's Encrypt. That would replace all
  // certificates, and publish their names.
  if (request.directory === '' && present !== LETS_ENCRYPT)
    throw invalidField(
      'directory',
      `missing, and the cluster’s account is at ${present}`,
      `repeat --directory and the other options, or change the authority with --directory ${LETS_ENCRYPT}`,
    );
  const directory = request.directory || LETS_ENCRYPT;
  const url = URL.canParse(directory) ? new URL(directory) : undefined;
  if (url?.protocol !== 'https:' || url.username + url.password !== '' || directory.length > MAX_TEXT_CHARS)
    throw invalidField(
      'directory',
      'not an https URL',
      `pass the URL of an ACME directory, such as ${LETS_ENCRYPT}`,
    );
  if (email !== '' && !/^[^\p{Cc}\s@,?]{1,64}@[^\p{Cc}\s@,?]{1,253}$/u.test(email))
    throw invalidField('email', 'not an email address', 'pass one address, or omit it');
  if (isPublicAuthority(url.href) && /@example\.(?:com|net|org)$/i.test(email))
    throw invalidField(
      'email',
      'public authorities refuse the domains of examples',
      'pass your own address, or omit it',
    );
  const ca = certificatesIn(request.ca).join('');
  if ((request.ca !== '' && ca === '') || ca.length > limits.chainBytes)
    throw invalidField(
      'ca',
      `not up to ${limits.chainBytes / 1_024} KiB of PEM certificates`,
      'pass the root that verifies the directory',
    );
  // Some authorities require an external account binding (EAB), which ties the ACME account to a customer.
  if ((eabKeyId === '') !== (eabHmacKey === '') || eabKeyId.length > MAX_TEXT_CHARS)
    throw invalidField(
      'eabKeyId',
      'a binding needs a key id and an HMAC key',
      'pass --eab-key-id and --eab-hmac-key',
    );
  if (!/^[\w+/=-]{0,2048}$/.test(eabHmacKey))
    throw invalidField('eabHmacKey', 'not base64url', 'pass the key as the authority shows it');
  return {
    directory: url.href,
    email,
    ca,
    resolver: resolverOf(request.resolver),
    skipsCheck: request.skipCheck,
    ignoresRateLimits: request.ignoreRateLimits,
    binding: eabKeyId === '' ? undefined : { keyId: eabKeyId, hmacKey: eabHmacKey },
  };
}

/** Returns the name server for the DNS check as IP:PORT, or an empty text if none is given. */
function resolverOf(text: string): string {
  if (text === '') return '';
  const { host, port } =
    isIP(withoutBrackets(text)) === 0 ? hostAndPort(text) : { host: text, port: DNS_PORT };
  if (isIP(withoutBrackets(host)) !== 0 && Number.isInteger(port) && port > 0 && port <= 65_535)
    return joinHostPort(host, port);
  throw invalidField(
    'resolver',
    'not an IP address with an optional port',
    'write 192.0.2.53 or 192.0.2.53:5353',
  );
}
