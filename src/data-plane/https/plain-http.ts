/**
 * The small pieces of HTTP that serving HTTPS requires. public-listeners.ts responds to ACME challenges,
 * which prove control of a domain to a certificate authority, and redirects plain requests to HTTPS.
 * reception.ts gets the value of the HSTS header here.
 */
import type { RoutedFunction } from '../../core/model/function.ts';
import { CHALLENGE_PATH } from '../../core/model/cluster/https.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import { callerToTell } from '../http/caller.ts';

/** Matches the token of an HTTP challenge (RFC 8555, section 8.3). */
const TOKEN = /^[\w-]{1,256}$/;
const HOST = /^(?:[a-z0-9_.-]+|\[[0-9a-f:.]+\])$/;
const HTTPS_PORT = 443;
const encoder = new TextEncoder();

/**
 * Responds, and returns true, if the request is an ACME challenge and the cluster has an ACME account. The
 * data plane need not know which certificates are being requested, because the response is only the request's
 * token and the thumbprint (a hash of the key) of that account.
 */
export function answersChallenge(request: InboundRequest, thumbprint: string): boolean {
  if (thumbprint === '' || !request.target.startsWith(CHALLENGE_PATH)) return false;
  const token = request.target.slice(CHALLENGE_PATH.length);
  if (!TOKEN.test(token) || (request.method !== 'GET' && request.method !== 'HEAD')) return false;
  const headers = [
    ['content-type', 'text/plain'],
    ['cache-control', 'no-store'],
  ] as const;
  request.respond(200, headers, encoder.encode(`${token}.${thumbprint}`));
  return true;
}

/** Redirects with 308, which preserves the method and the body (RFC 9110, section 15.4.9). */
export function redirectToHttps(request: InboundRequest, port: number): void {
  const { host, target } = request;
  if (!HOST.test(host))
    return request.respond(
      400,
      [['content-type', 'text/plain']],
      encoder.encode('the request has no valid Host\n'),
    );
  const origin = `https://${host}${port === HTTPS_PORT ? '' : `:${port}`}`;
  request.respond(308, [['location', origin + (target.startsWith('/') ? target : '/')]], new Uint8Array(0));
}

/** Whether the caller used HTTPS, to this data plane or to a trusted proxy. */
export function isSecure(request: InboundRequest, isTrustedProxy: (address: string) => boolean): boolean {
  return callerToTell(request, request.target, '', isTrustedProxy).proto === 'https';
}

/**
 * Returns the value of `Strict-Transport-Security`. Returns undefined if the function has no `hsts`, or the
 * request came over plain HTTP (RFC 6797, section 7.2).
 */
export function hstsOf(
  { settings }: RoutedFunction,
  request: InboundRequest,
  isTrustedProxy: (address: string) => boolean,
): string | undefined {
  const hsts = settings?.hsts ?? false;
  if (hsts === false || !isSecure(request, isTrustedProxy)) return undefined;
  return `max-age=${hsts.maxAge}${hsts.includeSubDomains ? '; includeSubDomains' : ''}${hsts.preload ? '; preload' : ''}`;
}
