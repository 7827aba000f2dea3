/**
 * Builds the response headers of the CORS protocol from a function's setting `cors`
 * (https://fetch.spec.whatwg.org/#http-cors-protocol). A data plane adds them to responses, and replies to
 * preflight requests with them (data-plane/access).
 */
import type { CorsRule } from '../model/functions/access.ts';

type Header = readonly [name: string, value: string];

/**
 * Scripts may always read these headers, which they need to handle baton's own errors and asynchronous calls.
 */
const ALWAYS_EXPOSED = ['x-call-id', 'x-baton-error', 'retry-after', 'location'];
const SUBDOMAINS = /^[a-z0-9-]+(?:\.[a-z0-9-]+)*$/;

/**
 * Whether the rule allows the origin. A `*` within an allowed origin stands for one or more subdomain labels.
 */
export function allowsOrigin({ origins }: CorsRule, origin: string): boolean {
  return origins.some((allowed) => {
    if (allowed === '*' || allowed === origin) return true;
    const [before = '', after] = allowed.split('*');
    if (after === undefined || !origin.startsWith(before) || !origin.endsWith(after)) return false;
    return SUBDOMAINS.test(origin.slice(before.length, origin.length - after.length));
  });
}

/**
 * Whether the origin is the site that the request was sent to.
 * @param authority the host and optional port, as in `Host`
 */
export function isOwnOrigin(origin: string, authority: string): boolean {
  const plain = (text: string): string => text.toLowerCase().replace(/:(?:80|443)$/, '');
  return plain(origin.replace(/^https?:\/\//, '')) === plain(authority);
}

/**
 * Returns the headers that allow the origin. With `*` the response is the same for every request, with or
 * without an origin, so caches need no `Vary`.
 */
function originHeaders(rule: CorsRule, origin: string | undefined): Header[] {
  if (rule.origins.includes('*')) return [['access-control-allow-origin', '*']];
  const headers: Header[] = [['vary', 'Origin']];
  if (origin === undefined || !allowsOrigin(rule, origin)) return headers;
  headers.push(['access-control-allow-origin', origin]);
  if (rule.credentials) headers.push(['access-control-allow-credentials', 'true']);
  return headers;
}

/**
 * Adds the rule's CORS headers in place of the function's own `access-control-allow-*` headers, because a
 * browser rejects a response with two allowed origins.
 */
export function withCors(headers: readonly Header[], rule: CorsRule, origin: string | undefined): Header[] {
  const own = headers.filter(([name]) => !name.startsWith('access-control-allow-'));
  const added = originHeaders(rule, origin);
  if (added.some(([name]) => name === 'access-control-allow-origin'))
    added.push(['access-control-expose-headers', [...rule.exposeHeaders, ...ALWAYS_EXPOSED].join(', ')]);
  return [...own, ...added];
}

/** A preflight request: its origin, and the method and the header names that the browser asks to use. */
export interface Preflight {
  readonly origin: string;
  readonly method: string;
  readonly headers: string;
}

/**
 * Returns the headers of the reply to a preflight. If the rule lists no methods, or no headers, it allows all
 * of them. The reply then repeats the requested ones, because `*` covers neither `Authorization` nor requests
 * with credentials.
 */
export function preflightHeaders(rule: CorsRule, asked: Preflight): Header[] {
  const headers = rule.headers.length === 0 ? asked.headers : rule.headers.join(', ');
  return [
    ...originHeaders(rule, asked.origin).filter(([name]) => name !== 'vary'),
    ['access-control-allow-methods', rule.methods.length === 0 ? asked.method : rule.methods.join(', ')],
    ...(headers === '' ? [] : [['access-control-allow-headers', headers] as const]),
    ['access-control-max-age', String(rule.maxAgeSeconds)],
    ['vary', 'Origin, Access-Control-Request-Method, Access-Control-Request-Headers'],
  ];
}
