/**
 * Converts the headers of requests and responses between callers and sandboxes, and has the helpers with
 * which the data plane reads header lists. Hop-by-hop headers and those named in `Connection` are removed.
 * The forwarding headers and all `x-baton-` headers are set by the platform, so a caller cannot forge them.
 *
 * A caller's `X-Forwarded-Ssl`, `-Scheme` or `-Protocol` is dropped if it names a wrong scheme. From a
 * trusted proxy, the scheme `wss` counts as `https`, as do `X-Forwarded-Scheme: https` and `X-Forwarded-Ssl:
 * on`.
 */
import { isCallId } from '../../lib/call-id.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import { withOriginalTags } from './entity-tags.ts';
import { isArtificialDate, isSameContentTime } from './file-times.ts';

interface RequestHead {
  readonly method: string;
  readonly headers: HeaderList;
}

const HOP_BY_HOP: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'proxy-authenticate',
  'proxy-authorization',
  'te',
  'transfer-encoding',
  'upgrade',
  'expect',
]);

/** The headers that are dropped from a caller's request, because the data plane writes its own or none. */
const OVERWRITTEN: ReadonlySet<string> = new Set([
  // The proxy's client frames the request itself.
  'content-length',
  'host',
  'forwarded',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-port',
  'x-forwarded-prefix',
  'x-forwarded-proto',
  'x-real-ip',
  'x-call-id',
]);

/** Servers read the scheme from these too, so they pass only if they agree with `X-Forwarded-Proto`. */
const OTHER_SCHEMES: ReadonlySet<string> = new Set([
  'x-forwarded-protocol',
  'x-forwarded-scheme',
  'x-forwarded-ssl',
]);
const SECURE = /\b(?:on|ssl|https|wss)\b/i;

/** The prefix of baton's own headers. */
export const INTERNAL = 'x-baton-';
/** The header that marks an attempt of an asynchronous call. No other request has it. */
export const ATTEMPT_HEADER = 'x-baton-attempt';
/**
 * The header with the time at which an asynchronous call was accepted. It is the same in all attempts, even
 * if a call that had failed for good is retried.
 */
export const RECEIVED_HEADER = 'x-baton-received-at';
/** The header with the caller's identity, as gate.ts has admitted it. */
export const CALLER_HEADER = 'x-baton-caller';
/**
 * Matches the headers that the leader sets when a trigger, such as a schedule, calls a function
 * (control-plane/triggers/requests.ts).
 */
const TRIGGER_HEADER = /^x-baton-(?:trigger|tick|cron|source|stream|subject|sequence)$/;

/**
 * Returns the names that `Connection` lists, in lower case, or undefined if it has only `close` or
 * `keep-alive`.
 */
function connectionNamed(headers: HeaderList): ReadonlySet<string> | undefined {
  let named: Set<string> | undefined;
  for (const [name, value] of headers) {
    if (name !== 'connection') continue;
    for (const token of value.split(',')) {
      const word = token.trim().toLowerCase();
      if (word === '' || word === 'close' || word === 'keep-alive') continue;
      named ??= new Set();
      named.add(word);
    }
  }
  return named;
}

/** The facts about a caller that its function receives (see caller.ts). */
export interface Caller {
  /** The addresses that the request came from, separated by commas. */
  readonly client: string;
  /**
   * The last address that the proxies have recorded and that is not a trusted proxy, or the first if all are
   * trusted. It is set only if the request came through a trusted proxy.
   */
  readonly realIp?: string;
  /** The authority that the caller used, with the port. Functions build their own URLs from it. */
  readonly host: string;
  readonly proto: 'http' | 'https';
  readonly port: string;
  /** The part of the path before the function's own, such as `/function/hello`. */
  readonly prefix: string;
}

/** Converts a caller's headers for a sandbox, or for another data plane to which the request is forwarded. */
export function requestHeaders(
  { method, headers }: RequestHead,
  caller: Caller,
  callId: string,
): [string, string][] {
  const named = connectionNamed(headers);
  const out: [string, string][] = [['host', caller.host]];
  for (const [name, value] of headers) {
    if (name === 'if-modified-since' && isArtificialDate(method, value)) continue;
    if (!isOurs(name, value, caller) && named?.has(name) !== true)
      out.push([name, withOriginalTags(name, value)]);
  }
  out.push(
    ['x-forwarded-for', caller.client],
    ['x-forwarded-host', caller.host],
    ['x-forwarded-port', caller.port],
    ['x-forwarded-proto', caller.proto],
    ['x-call-id', callId],
  );
  if (caller.realIp !== undefined) out.push(['x-real-ip', caller.realIp]);
  if (caller.prefix !== '') out.push(['x-forwarded-prefix', caller.prefix]);
  if (takesTrailers(headers)) out.push(['te', 'trailers']);
  return out;
}

/**
 * Whether the response can be replaced by a 304. Packaged files have artificial times without an order
 * (file-times.ts), so {@link requestHeaders} withholds an `If-Modified-Since` with such a time from the
 * sandbox, and it is evaluated here. `If-None-Match` outranks it (RFC 9110, section 13.1.3).
 */
export function isUnchangedFile(
  { method, headers }: RequestHead,
  status: number,
  response: HeaderList,
): boolean {
  const since = headerOf(headers, 'if-modified-since');
  if (status !== 200 || !isArtificialDate(method, since)) return false;
  return (
    headerOf(headers, 'if-none-match') === undefined &&
    // The body is read and discarded, so it must have an end.
    headerOf(response, 'content-length') !== undefined &&
    isSameContentTime(since, headerOf(response, 'last-modified'))
  );
}

/**
 * Adds `no-cache` to a file with an artificial time and no caching rule. Otherwise a browser would cache a
 * file that looks decades old for years (RFC 9111, section 4.2.2).
 */
export function addCacheRule(method: string, response: [string, string][]): void {
  if (!isArtificialDate(method, headerOf(response, 'last-modified'))) return;
  if (!response.some(([name]) => name === 'cache-control' || name === 'expires'))
    response.push(['cache-control', 'no-cache']);
}

/** Whether `te` asks for trailers. Its other values concern only one connection, and are not passed on. */
function takesTrailers(headers: HeaderList): boolean {
  const wishes = headerOf(headers, 'te');
  return wishes !== undefined && hasToken(wishes, 'trailers');
}

/**
 * Whether a caller's header is dropped. Underscores count as hyphens, because CGI and WSGI programs cannot
 * tell `X_Forwarded_For` from `X-Forwarded-For`.
 */
function isOurs(given: string, value: string, { proto }: Caller): boolean {
  // gunicorn takes the root of its application from this one.
  if (given === 'script_name') return true;
  const name = given.includes('_') ? given.replaceAll('_', '-') : given;
  if (OTHER_SCHEMES.has(name)) return SECURE.test(value) !== (proto === 'https');
  return HOP_BY_HOP.has(name) || OVERWRITTEN.has(name) || name.startsWith(INTERNAL);
}

/**
 * Converts the headers of a request that another data plane has forwarded, or that was stored as an
 * asynchronous call. The data plane that first received the request has set the headers about the caller, so
 * those stay.
 */
export function requestHeadersFromPeer(headers: HeaderList): [string, string][] {
  const out: [string, string][] = [];
  for (const [name, value] of headers) {
    const isForwarded =
      !name.startsWith(INTERNAL) ||
      name === ATTEMPT_HEADER ||
      name === RECEIVED_HEADER ||
      name === CALLER_HEADER ||
      TRIGGER_HEADER.test(name);
    if (!HOP_BY_HOP.has(name) && name !== 'content-length' && isForwarded) out.push([name, value]);
  }
  if (takesTrailers(headers)) out.push(['te', 'trailers']);
  return out;
}

/**
 * Converts the headers of a response for the caller. `x-baton-` headers stay only if they come from another
 * data plane.
 */
export function responseHeaders(headers: HeaderList, callId: string, fromPeer: boolean): [string, string][] {
  const named = connectionNamed(headers);
  const out: [string, string][] = [];
  for (const [name, value] of headers) {
    if (HOP_BY_HOP.has(name) || name === 'x-call-id' || named?.has(name) === true) continue;
    if (name.startsWith(INTERNAL) && !fromPeer) continue;
    out.push([name, value]);
  }
  out.push(['x-call-id', callId]);
  return out;
}

export function headerOf(headers: HeaderList, wanted: string): string | undefined {
  // This runs several times for every request, so it uses no iterators.
  for (let i = 0; i < headers.length; i++) {
    const header = headers[i];
    if (header?.[0] === wanted) return header[1];
  }
  return undefined;
}

/** Returns the values of all lines of a header, as one list. */
export function valuesOf(headers: HeaderList, wanted: string): string | undefined {
  const values = headers.filter(([name]) => name === wanted).map(([, value]) => value);
  return values.length > 0 ? values.join(', ') : undefined;
}

/** Returns the caller's own call id, if it is safe to write into logs and headers. */
export function callerCallId(headers: HeaderList): string | undefined {
  const given = headerOf(headers, 'x-call-id');
  return given !== undefined && isCallId(given) ? given : undefined;
}

/** Whether a comma-separated header value contains `wanted`, which must be in lower case. */
export function hasToken(value: string, wanted: string): boolean {
  return value.split(',').some((part) => part.split(';')[0]?.trim().toLowerCase() === wanted);
}
