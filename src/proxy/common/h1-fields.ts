/**
 * Writes the header and trailer lines of HTTP/1.1, for both the server and the client of the proxy. It
 * asserts that no value contains a line break. It also decides which trailers may be forwarded, in HTTP/2
 * too.
 */
import { STATUS_CODES } from 'node:http';
import { assert } from '../../lib/assert.ts';
import type { Trailers } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';

/** The characters that would end a line early. */
// oxlint-disable-next-line no-control-regex
const UNSAFE = /[\0\r\n]/;

/**
 * For a text above this length, such as a JWT or a cookie, three calls of `includes` are faster than
 * `UNSAFE`.
 */
const SHORT_CHARS = 64;

export function isOneLine(text: string): boolean {
  if (text.length <= SHORT_CHARS) return !UNSAFE.test(text);
  return !text.includes('\n') && !text.includes('\r') && !text.includes('\0');
}

export function fieldLine(name: string, value: string): string {
  assert(isOneLine(value), 'a header value is one line');
  return `${name}: ${value}\r\n`;
}

/** The headers about the framing and the connection, which `interimHead` does not pass on. */
const OF_FRAMING: ReadonlySet<string> = new Set([
  'connection',
  'content-length',
  'keep-alive',
  'transfer-encoding',
]);

/**
 * Returns the head of a 1xx response, which has no body (RFC 9110, section 15.2).
 * @param own further header lines, which are added as they are
 */
export function interimHead(status: number, headers: HeaderList, own = ''): string {
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n`;
  for (const [name, value] of headers) if (!OF_FRAMING.has(name)) head += fieldLine(name, value);
  return `${head}${own}\r\n`;
}

/**
 * The fields that are never forwarded as trailers. A field that frames, routes, authenticates or controls a
 * message belongs in its head, and would mislead a recipient that merges trailers into the head (RFC 9110,
 * section 6.5.1). The list is that of Go's `httpguts.ValidTrailerHeader`, plus cookies and the fields that
 * identify the caller.
 */
const NEVER_BEHIND =
  /^(?:authorization|cache-control|connection|content-(?:encoding|length|range|type)|cookie|expect|forwarded|host|if-.*|keep-alive|max-forwards|pragma|proxy-.*|range|realm|set-cookie|te|trailer|transfer-encoding|upgrade|www-authenticate|x-baton-.*|x-call-id|x-forwarded-.*|x-real-ip)$/;

/**
 * Returns the trailers that may be forwarded, or undefined if there are none. Names must be in lower case.
 */
export function passableTrailers(fields: Trailers): Trailers | undefined {
  // CGI and WSGI programs cannot tell `X_Forwarded_For` from `X-Forwarded-For`.
  const passable = fields.filter(([name]) => !NEVER_BEHIND.test(name.replaceAll('_', '-')));
  return passable.length === 0 ? undefined : passable;
}

/** Returns the end of a chunked body, with its trailers. */
export function lastChunk(trailers: Trailers | undefined): string {
  let text = '0\r\n';
  if (trailers !== undefined) for (const [name, value] of trailers) text += fieldLine(name, value);
  return `${text}\r\n`;
}

/** Whether the sender of these request headers reads trailers (RFC 9110, section 10.1.4). */
export function takesTrailers(headers: HeaderList): boolean {
  return headers.some(([name, value]) => name === 'te' && /(?:^|,)\s*trailers\s*(?:,|$)/i.test(value));
}
