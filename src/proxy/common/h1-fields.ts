/** Header and trailer lines of HTTP/1.1, as they are written. */
import { STATUS_CODES } from 'node:http';
import { assert } from '../../lib/assert.ts';
import type { Trailers } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';

/** Characters that would end a line early. */
// oxlint-disable-next-line no-control-regex
const UNSAFE = /[\0\r\n]/;

/** Above this length, as of a JWT or a cookie, three native searches are faster than the expression. */
const SHORT_CHARS = 64;

export function isOneLine(text: string): boolean {
  if (text.length <= SHORT_CHARS) return !UNSAFE.test(text);
  return !text.includes('\n') && !text.includes('\r') && !text.includes('\0');
}

export function fieldLine(name: string, value: string): string {
  assert(isOneLine(value), 'a header value is one line');
  return `${name}: ${value}\r\n`;
}

const OF_FRAMING: ReadonlySet<string> = new Set([
  'connection',
  'content-length',
  'keep-alive',
  'transfer-encoding',
]);

/** The head of a 1xx answer, which has no body (RFC 9110, section 15.2). @param own further header lines */
export function interimHead(status: number, headers: HeaderList, own = ''): string {
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n`;
  for (const [name, value] of headers) if (!OF_FRAMING.has(name)) head += fieldLine(name, value);
  return `${head}${own}\r\n`;
}

/**
 * What frames, routes, authenticates or controls a message stands in its head: whoever merges trailers into that would be misled (RFC 9110,
 * section 6.5.1). The list is that of Go's `httpguts.ValidTrailerHeader`, with cookies and what says who the caller is.
 */
const NEVER_BEHIND =
  /^(?:authorization|cache-control|connection|content-(?:encoding|length|range|type)|cookie|expect|forwarded|host|if-.*|keep-alive|max-forwards|pragma|proxy-.*|range|realm|set-cookie|te|trailer|transfer-encoding|upgrade|www-authenticate|x-baton-.*|x-call-id|x-forwarded-.*|x-real-ip)$/;

/** Those that may be passed on. Names in lower case. */
export function passableTrailers(fields: Trailers): Trailers | undefined {
  // CGI and WSGI programs cannot tell `X_Forwarded_For` from `X-Forwarded-For`.
  const passable = fields.filter(([name]) => !NEVER_BEHIND.test(name.replaceAll('_', '-')));
  return passable.length === 0 ? undefined : passable;
}

/** The end of a chunked body. */
export function lastChunk(trailers: Trailers | undefined): string {
  let text = '0\r\n';
  if (trailers !== undefined) for (const [name, value] of trailers) text += fieldLine(name, value);
  return `${text}\r\n`;
}

/** Whoever sent these headers reads trailers (RFC 9110, section 10.1.4). */
export function takesTrailers(headers: HeaderList): boolean {
  return headers.some(([name, value]) => name === 'te' && /(?:^|,)\s*trailers\s*(?:,|$)/i.test(value));
}
