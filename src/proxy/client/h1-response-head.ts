/**
 * Interprets the head of an HTTP/1 response for h1-connection.ts: how the body is framed, and whether and for
 * how long the connection can be reused. h1-head.ts has already split the head into lines. A head whose
 * framing is ambiguous is rejected.
 */
import type { HeaderList } from '../../ports/http-front.ts';
import { type Head, ProtocolError } from '../common/h1-head.ts';

/** The way in which the end of a response's body is found. */
export type Framing =
  | { readonly kind: 'none' }
  | { readonly kind: 'length'; readonly bytes: number }
  | { readonly kind: 'chunked' }
  /** The body lasts until the sandbox closes the connection. */
  | { readonly kind: 'close' }
  /** The connection carries another protocol, until both sides have closed it. */
  | { readonly kind: 'tunnel' };

export interface ResponseHead {
  readonly status: number;
  /** The headers, without `transfer-encoding`. */
  readonly headers: HeaderList;
  readonly framing: Framing;
  /** Whether the connection may carry another request after this response. */
  readonly keepAlive: boolean;
  /** The time for which the sandbox keeps an idle connection, if it has sent `Keep-Alive: timeout=N`. */
  readonly idleMs: number | undefined;
  /**
   * Whether the response states that the connection stays open. That is also the default in HTTP/1.1, but not
   * every server keeps to it.
   */
  readonly saysItStays: boolean;
  /**
   * Whether the server limits its own concurrency, which is assumed of the Python server gunicorn. It notices
   * that the caller of a streamed response has left only from a failed write, so waiting for it to close the
   * connection is of no use. Nor is that needed: it responds to a later request only when one of its workers
   * or threads is free.
   */
  readonly limitsItself: boolean;
}

const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9][0-9]{2})(?: .*)?$/;
const LENGTH = /^[0-9]{1,15}$/;
const IDLE = /(?:^|,)\s*timeout=([0-9]{1,6})\s*(?:,|$)/i;

/**
 * Validates the head of a response, and returns its meaning.
 * @param method the method of the request
 * @param upgrade the protocol that the request asked to change to
 * @throws ProtocolError
 */
export function parseResponseHead(
  { startLine, headers }: Head,
  method: string,
  upgrade: string | undefined,
): ResponseHead {
  const match = STATUS_LINE.exec(startLine);
  if (match === null) throw new ProtocolError('malformed status line');
  const http10 = match[1] === '0';
  const status = Number(match[2]);
  let length: string | undefined;
  let encoding: string | undefined;
  let connection = '';
  let idleMs: number | undefined;
  let limitsItself = false;
  for (const [name, value] of headers) {
    switch (name) {
      case 'transfer-encoding':
        if (encoding !== undefined) throw new ProtocolError('repeated transfer-encoding');
        encoding = value.toLowerCase();
        break;
      case 'content-length':
        if (length !== undefined) throw new ProtocolError('repeated content-length');
        length = value;
        break;
      case 'connection':
        connection += `,${value.toLowerCase()}`;
        break;
      case 'server':
        limitsItself = value.startsWith('gunicorn');
        break;
      case 'keep-alive': {
        const seconds = IDLE.exec(value)?.[1];
        if (seconds !== undefined) idleMs = Number(seconds) * 1_000;
        break;
      }
    }
  }
  if (status === 101) checkSwitch(headers, upgrade);
  const framing = frame(status, method, http10, length, encoding);
  const tokens = connection === '' ? [] : connection.split(',').map((token) => token.trim());
  const keepAlive =
    framing.kind !== 'close' && !tokens.includes('close') && (!http10 || tokens.includes('keep-alive'));
  const rest = encoding === undefined ? headers : headers.filter(([name]) => name !== 'transfer-encoding');
  const saysItStays = idleMs !== undefined || tokens.includes('keep-alive');
  return { status, headers: rest, framing, keepAlive, idleMs, saysItStays, limitsItself };
}

/** Checks that a 101 response switches to the protocol that the request asked for (RFC 9110, section 7.8). */
function checkSwitch(headers: HeaderList, asked: string | undefined): void {
  if (asked === undefined) throw new ProtocolError('switched protocols without an upgrade request');
  const told = headers.filter(([name]) => name === 'upgrade').map(([, value]) => value);
  if (told.join().toLowerCase() !== asked.toLowerCase())
    throw new ProtocolError(`switched to a protocol other than ${asked}`);
}

/** Returns the framing of the body, given the values of `content-length` and `transfer-encoding`. */
function frame(
  status: number,
  method: string,
  http10: boolean,
  length: string | undefined,
  encoding: string | undefined,
): Framing {
  if (length !== undefined && !LENGTH.test(length))
    throw new ProtocolError(`malformed content-length: ${length.slice(0, 40)}`);
  if (encoding !== undefined) {
    if (http10 || encoding !== 'chunked') throw new ProtocolError('unsupported transfer-encoding');
    if (length !== undefined) throw new ProtocolError('both content-length and transfer-encoding');
  }
  if (status === 101) return { kind: 'tunnel' };
  if (method === 'HEAD' || status < 200 || status === 204 || status === 304) return { kind: 'none' };
  if (encoding !== undefined) return { kind: 'chunked' };
  if (length === undefined) return { kind: 'close' };
  const bytes = Number(length);
  return bytes === 0 ? { kind: 'none' } : { kind: 'length', bytes };
}
