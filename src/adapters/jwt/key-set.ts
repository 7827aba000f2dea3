/** Finds and fetches the public keys of a JWT issuer. */
import { createPublicKey } from 'node:crypto';
import { isIssuer } from '../../core/access/jwt-issuers.ts';
import type { JwtRule } from '../../core/model/functions/access.ts';
import { BatonError } from '../../lib/errors.ts';
import type { KeySet } from '../../ports/jwt.ts';
import { eitherWay, type IssuerRequests, type Reply } from './issuer-requests.ts';

type Document = Readonly<Record<string, unknown>>;

const OPENID = '/.well-known/openid-configuration';
const OAUTH = '/.well-known/oauth-authorization-server';
const KEY_SET = 'its key set';

export const fetchKeySet = (rule: JwtRule): Promise<KeySet> =>
  eitherWay((requests) => keySetOf(rule, requests));

async function keySetOf({ issuer, jwksUrl }: JwtRule, requests: IssuerRequests): Promise<KeySet> {
  const fetched = documentIn(await requests.get(jwksUrl ?? (await discover(issuer, requests)), KEY_SET));
  if (typeof fetched === 'string') throw new BatonError('io', fetched);
  const keys = fetched['keys'] ?? keysOfCertificates(fetched);
  if (!Array.isArray(keys) || !keys.every((key) => typeof key === 'object' && key !== null))
    throw new BatonError('io', `${KEY_SET} is not a JSON Web Key Set; check jwt.jwksUrl`);
  return { json: JSON.stringify({ keys }) };
}

/** The URL in Firebase's manual has certificates by key id. Undefined: this is something else. */
function keysOfCertificates(byId: Document): object[] | undefined {
  const entries = Object.entries(byId).map(([kid, pem]) => [kid, String(pem)] as const);
  if (entries.length === 0 || !entries.every(([, pem]) => pem.startsWith('-----BEGIN CERTIFICATE-----')))
    return undefined;
  return entries.map(([kid, pem]) => ({ kid, ...createPublicKey(pem).export({ format: 'jwk' }) }));
}

/**
 * The places of an issuer's metadata, by URL: that of OpenID Connect Discovery 1.0, section 4, and the two of
 * RFC 8414, sections 3.1 and 5. MCP clients look in all three, so an issuer may have any one.
 */
function metadataPlaces(issuer: string): ReadonlyMap<string, string> {
  const { origin, pathname } = new URL(issuer);
  const path = pathname.replace(/\/$/, '');
  return new Map([
    [origin + path + OPENID, 'its OpenID configuration'],
    [origin + OAUTH + path, 'its OAuth metadata'],
    [origin + OPENID + path, 'its OpenID configuration'],
  ]);
}

/** @returns the URL of the key set */
async function discover(issuer: string, requests: IssuerRequests): Promise<string> {
  let firstFault: string | undefined;
  for (const [url, what] of metadataPlaces(issuer)) {
    const reply = await requests.get(url, what);
    const document = documentIn(reply);
    if (typeof document !== 'string' && 'jwks_uri' in document) return keySetUrlIn(document, issuer, what);
    const fault = typeof document === 'string' ? document : `${what} has no jwks_uri`;
    if (reply.status >= 500 || reply.status === 429) throw new BatonError('io', fault);
    // Servers respond to an unknown path with 404, but also with 403, a redirect, a page or other JSON.
    firstFault ??= fault;
  }
  throw new BatonError(
    'io',
    `${firstFault}, and no OAuth metadata names its keys; check jwt.issuer, or set jwt.jwksUrl`,
  );
}

function keySetUrlIn(document: Document, issuer: string, what: string): string {
  const { issuer: named = issuer, jwks_uri: jwksUrl } = document;
  if (!isIssuer(issuer, named))
    throw new BatonError(
      'io',
      `${what} names another issuer, ${JSON.stringify(named).slice(0, 200)}; check jwt.issuer`,
    );
  const scheme = issuer.startsWith('https:') ? /^https:/ : /^https?:/;
  if (typeof jwksUrl !== 'string' || !scheme.test(jwksUrl) || !URL.canParse(jwksUrl))
    throw new BatonError('io', `${what} has no usable jwks_uri; set jwt.jwksUrl`);
  return jwksUrl;
}

/** @returns the document, or why the reply is none */
function documentIn({ what, status, text }: Reply): Document | string {
  if (status !== 200) return `the request for ${what} returned ${status}`;
  try {
    return { ...(JSON.parse(text) as object) };
  } catch {
    return `${what} is not JSON`;
  }
}
