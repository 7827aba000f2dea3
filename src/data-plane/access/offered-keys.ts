/**
 * Finds a caller's key in a request, and removes it so that the function does not see it. gate.ts first tries
 * the usual places: `X-Api-Key` and a bearer token. Senders of webhooks cannot always use those, so a key
 * also counts in any other header, in Basic authentication, or in the query.
 */
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import { headerOf } from '../http/headers.ts';

/** Matches the secret of a key, in the form in which key-secret.ts creates it. */
const SECRET = /baton_key_[0-9a-f]{64}/g;
const BEARER = /^bearer /i;
const BASIC = /^basic /i;
/** The most keys that are tried from other places, because each costs a hash. */
const MAX_OFFERED = 4;

export function bearerOf(headers: HeaderList): string | undefined {
  const value = headerOf(headers, 'authorization') ?? '';
  return BEARER.test(value) ? value.slice('bearer'.length).trimStart() : undefined;
}

export function usualKeyOf(headers: HeaderList): string | undefined {
  return headerOf(headers, 'x-api-key') ?? bearerOf(headers);
}

/**
 * Returns up to `MAX_OFFERED` texts that have the form of a key: in any header, as the user or the password,
 * or in the query.
 */
export function otherKeysOf({ headers, target }: InboundRequest): string[] {
  const texts = [...headers.map(plainValueOf), target.split(/\?(.*)/s)[1] ?? ''];
  return [...new Set(texts.join('\n').match(SECRET))].slice(0, MAX_OFFERED);
}

/** Removes the headers that contain the secret. */
export function headersWithout(headers: HeaderList, secret: string): HeaderList {
  return headers.filter((header) => !plainValueOf(header).includes(secret));
}

/** Removes the query parameters that contain the secret from a request's path and query. */
export function targetWithout(target: string, secret: string): string {
  const mark = target.indexOf('?');
  if (mark === -1 || !target.includes(secret, mark)) return target;
  const others = target
    .slice(mark + 1)
    .split('&')
    .filter((parameter) => !parameter.includes(secret));
  return others.length === 0 ? target.slice(0, mark) : target.slice(0, mark + 1) + others.join('&');
}

/** Returns a header's value, decoded if it is Basic authentication. */
function plainValueOf([name, value]: HeaderList[number]): string {
  const isBasic = name === 'authorization' && BASIC.test(value);
  return isBasic ? Buffer.from(value.slice('basic '.length), 'base64').toString('latin1') : value;
}
