/**
 * Decides which web pages may use a replica's HTTP server or the proxy of `baton dashboard`. A browser sends
 * the requests of any page to any address, also to loopback, so listening only there is no protection.
 */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { MemberView } from './backend.ts';

const LOOPBACK_HOST = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(:\d+)?$/i;
const PREFLIGHT_MAX_AGE_S = '600';

export const isLoopbackHost = (host: string | undefined): boolean => LOOPBACK_HOST.test(host ?? '');

/**
 * Returns the host and port of an origin, for comparisons. All loopback names with one port count as the same
 * host.
 */
const hostOf = (origin: string): string =>
  origin
    .toLowerCase()
    .replace(/^http:\/\/(.*):80$|^https:\/\/(.*):443$/, '$1$2')
    .replace(/^https?:\/\//, '')
    .replace(LOOPBACK_HOST, 'localhost$1');

/** Whether a page of another origin has made the request. Following a link does not count. */
export function isFromOtherPage(headers: IncomingHttpHeaders): boolean {
  const { origin, host = '' } = headers;
  // Pages cannot set this header (https://www.w3.org/TR/fetch-metadata/).
  const site = headers['sec-fetch-site'];
  // Browsers send no Origin for images and scripts.
  if (origin === undefined)
    return (site === 'cross-site' || site === 'same-site') && headers['sec-fetch-dest'] !== 'document';
  // The browser reports the same origin, and the page is on loopback. `Host` may still differ, because a
  // reverse proxy may have replaced it.
  if (site === 'same-origin' && isLoopbackHost(hostOf(origin))) return false;
  return hostOf(origin) !== hostOf(host);
}

/**
 * Sets the CORS headers for a dashboard that another replica has served. That page can then call this
 * replica, and so keeps working when the replica that served it is down.
 * @returns whether the request comes from a page of a replica
 */
export function shareWithReplicas(
  { headers: { origin } }: IncomingMessage,
  response: ServerResponse,
  members: () => readonly MemberView[],
): boolean {
  if (origin === undefined || !members().some(({ http }) => hostOf(http) === hostOf(origin))) return false;
  response.setHeader('access-control-allow-origin', origin);
  // This header lets the browser present its client certificate.
  response.setHeader('access-control-allow-credentials', 'true');
  response.setHeader('vary', 'origin');
  return true;
}

export function sendPreflight(response: ServerResponse): void {
  response.writeHead(204, {
    'access-control-allow-methods': 'GET, POST, PUT, DELETE',
    'access-control-allow-headers': 'authorization, content-type',
    'access-control-max-age': PREFLIGHT_MAX_AGE_S,
  });
  response.end();
}
