/**
 * Session affinity, which keeps a caller on one sandbox. reception.ts reads it from a request, and
 * invocation-options.ts adds it to the response.
 *
 * The caller stores a revision's number and a sandbox's token, so every data plane routes it alike. They are
 * in the cookie of `loadBalancing: cookie`, or in a prefix of the function's own `affinityHeader`. Only the
 * data plane where a request arrives handles these. If it forwards the request to the data plane that owns
 * the revision, the two exchange the token in `AFFINITY_HEADER`.
 *
 * A function that sends the id `4f2a` receives `4f2a`, while its client sees `baton.3.1x9kq2.4f2a`. An id
 * without a prefix may reach any sandbox, as may asynchronous calls. Over HTTPS, the cookie has `Secure;
 * SameSite=None`. A response that sets it loses headers such as `CDN-Cache-Control`, so that no shared cache
 * stores it.
 */
import { keepsCallers, type RoutingSpec } from '../../core/model/function.ts';
import type { FunctionName } from '../../lib/ids.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import { makePrivate } from './caching.ts';
import { cookieOf, setCookie } from './cookies.ts';
import { headerOf } from './headers.ts';

export const AFFINITY_HEADER = 'x-baton-affinity';
/** The token of a caller that has no sandbox yet. */
const NO_TOKEN = '-';
const VALUE = /^(\d{1,15})\.([0-9a-z-]{1,16})$/;
const PREFIX = /^baton\.(\d{1,15})\.([0-9a-z]{1,16})\./;

export interface Affinity {
  /**
   * The name of the cookie. If neither this nor `header` is set, another data plane has forwarded the
   * request, and that one passes the token to the caller.
   */
  readonly cookieName: string | undefined;
  /** The name of the function's `affinityHeader`, if it uses that instead of the cookie. */
  readonly header?: string;
  /** The revision's number, or 0 if the caller has sent none. */
  readonly revision: number;
  readonly token: string;
}

/** Reads a caller's affinity from its request. Returns undefined if the function does not use affinity. */
export function affinityOf(
  headers: HeaderList,
  address: FunctionName,
  routing: RoutingSpec | undefined,
): Affinity | undefined {
  if (routing === undefined || !keepsCallers(routing)) return undefined;
  const header = routing.affinityHeader;
  if (header === undefined) return affinityOfCookie(headers, address);
  const [, revision = '0', token = NO_TOKEN] = PREFIX.exec(headerOf(headers, header) ?? '') ?? [];
  return { cookieName: undefined, header, revision: Number(revision), token };
}

/** Removes the prefix from a request, so that the function gets its header back as it sent it. */
export function removeAffinityPrefix(headers: [string, string][], header: string): void {
  for (const field of headers) if (field[0] === header) field[1] = field[1].replace(PREFIX, '');
}

/**
 * Reads the cookie. Its name includes the name that was called, because functions that are called by path
 * share a host, and so their cookies.
 */
function affinityOfCookie(headers: HeaderList, address: FunctionName): Affinity {
  const cookieName = `baton-affinity-${address}`;
  const [, revision = '0', token = NO_TOKEN] = VALUE.exec(cookieOf(headers, cookieName)) ?? [];
  return { cookieName, revision: Number(revision), token };
}

/** Reads the token of a request that another data plane has forwarded. */
export function affinityOfHop(headers: HeaderList): Affinity | undefined {
  const token = headers.find(([name]) => name === AFFINITY_HEADER)?.[1];
  return token === undefined ? undefined : { cookieName: undefined, revision: 0, token };
}

/**
 * Adds the prefix to the function's header in a response, or sets the cookie unless the caller has it
 * already.
 * @param served has no `token` if the request was forwarded to the data plane that owns the revision. The
 * token is then in that one's `AFFINITY_HEADER`.
 */
export function addAffinity(
  headers: [string, string][],
  { cookieName, header, revision, token: sent }: Affinity,
  served: { readonly revision: number; readonly token: string | undefined; readonly isHttps: boolean },
): void {
  const at = headers.findIndex(([name]) => name === AFFINITY_HEADER);
  const token = served.token ?? (at === -1 ? undefined : headers.splice(at, 1)[0]?.[1]);
  // The owner's errors have no token.
  if (token === undefined) return;
  if (header !== undefined) {
    for (const field of headers)
      if (field[0] === header && field[1] !== '') field[1] = `baton.${served.revision}.${token}.${field[1]}`;
    return;
  }
  if (cookieName === undefined) return void headers.push([AFFINITY_HEADER, token]);
  if (token === sent && revision === served.revision) return;
  setCookie(headers, cookieName, `${served.revision}.${token}`, served.isHttps);
  makePrivate(headers);
}
