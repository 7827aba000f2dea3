/** What a handler returned, as a Response. */
import { EventEmitter } from 'node:events';
import { IncomingMessage } from 'node:http';
import { isAnyArrayBuffer, isNativeError } from 'node:util/types';
import { Blob, Buffer, URLSearchParams } from './node-globals.ts';
import { undici, webStreams } from './undici.ts';
import { webClasses } from './web-classes.ts';

/** Node's own, because a function may replace the global with a polyfill. */
const streams = (): typeof globalThis.ReadableStream => webStreams().ReadableStream;

/** @throws TypeError that names a value which callers cannot get */
export function toResponse(value: unknown): Response {
  const { Response } = webClasses();
  if (value instanceof Response) {
    if (value.bodyUsed) throw new TypeError('the handler returned a Response whose body was already read');
    return value;
  }
  if (value === undefined || value === null) return new Response(null, { status: 204 });
  if (typeof value === 'string') return new Response(value);
  if (typeof value !== 'object') return toJson(value);
  if (isPlain(value)) return Response.json(value);
  if (isResponseLike(value)) return fromResponseLike(value);
  if (value instanceof IncomingMessage) return fromServer(value);
  return toBodyResponse(value) ?? toJson(value);
}

function isPlain(value: object): boolean {
  if (Array.isArray(value)) return true;
  const prototype = Object.getPrototypeOf(value) as object | null;
  const isLiteral = prototype === null || Object.getPrototypeOf(prototype) === null;
  // Generators and their kind have no class of their own either.
  return isLiteral && !(Symbol.asyncIterator in value) && !isIterator(value);
}

function isIterator(value: object): value is IterableIterator<unknown> {
  return Symbol.iterator in value && 'next' in value && typeof value.next === 'function';
}

/** Bytes, forms and streams; undefined: it is none of them. */
function toBodyResponse(value: object): Response | undefined {
  const { Response } = webClasses();
  if (isAnyArrayBuffer(value)) return new Response(new Uint8Array(value));
  if (ArrayBuffer.isView(value))
    return new Response(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  if (isWebBody(value)) return new Response(value);
  // `new Response(stream)` takes Node's streams too, but loses their strings.
  if (Symbol.asyncIterator in value || isIterator(value))
    return new Response(streams().from(value as AsyncIterable<unknown>) as ReadableStream<Uint8Array>);
  if ('getReader' in value) return new Response(piecesOf(value as ReadableStream<Uint8Array>));
  if ('stream' in value && typeof value.stream === 'function' && 'size' in value) {
    const { type } = value as Blob;
    const { body } = toResponse(value.stream());
    return new Response(body, type === '' ? {} : { headers: { 'content-type': type } });
  }
  return undefined;
}

function isWebBody(value: object): value is ReadableStream<Uint8Array> | Blob | FormData | URLSearchParams {
  if (value instanceof streams() || value instanceof Blob || value instanceof URLSearchParams) return true;
  return Symbol.toStringTag in value && value instanceof undici().FormData;
}

/** Of a polyfill's stream, which may not be iterable. */
function piecesOf(stream: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
  const reader = stream.getReader();
  return new (streams())<Uint8Array>({
    async pull(controller) {
      const { done, value } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
}

/** The Response of undici, node-fetch, a polyfill or another realm. */
export interface ResponseLike {
  readonly status: number;
  readonly headers: Iterable<readonly [string, string]> & { getSetCookie?(): string[] };
  readonly body?: unknown;
  arrayBuffer(): Promise<ArrayBuffer>;
}

export function isResponseLike(value: object): value is ResponseLike {
  const { status, headers, arrayBuffer } = value as Partial<ResponseLike>;
  return (
    typeof status === 'number' &&
    typeof arrayBuffer === 'function' &&
    typeof headers === 'object' &&
    Symbol.iterator in headers
  );
}

/** These have no body (https://fetch.spec.whatwg.org/#null-body-status). */
const WITHOUT_BODY = new Set([101, 103, 204, 205, 304]);
/** Between two cookies in one line; the comma of a date is followed by no name. */
const NEXT_COOKIE = /,\s*(?=[^;,=\s]+=)/;

function fromResponseLike(foreign: ResponseLike): Response {
  const { Headers, Response } = webClasses();
  const { status, body } = foreign;
  const headers = new Headers();
  for (const [name, text] of foreign.headers) {
    const isCookie = name.toLowerCase() === 'set-cookie';
    for (const line of isCookie ? text.split(NEXT_COOKIE) : [text]) headers.append(name, line);
  }
  if (body === null || WITHOUT_BODY.has(status)) return new Response(null, { status, headers });
  const isStream = typeof body === 'object';
  return new Response(toResponse(isStream ? body : bytesOf(foreign)).body, { status, headers });
}

async function* bytesOf(foreign: ResponseLike): AsyncGenerator<Uint8Array> {
  yield new Uint8Array(await foreign.arrayBuffer());
}

/** What `http.get()` gave. Its body is as it came, so its headers belong to it. */
function fromServer(message: IncomingMessage): Response {
  const { Headers, Response } = webClasses();
  const { statusCode: status = 200, headersDistinct } = message;
  const headers = new Headers();
  for (const [name, lines = []] of Object.entries(headersDistinct))
    for (const line of lines) headers.append(name, line);
  const body = WITHOUT_BODY.has(status) ? null : (streams().from(message) as ReadableStream<Uint8Array>);
  return new Response(body, { status, headers });
}

function toJson(value: unknown): Response {
  const { Response } = webClasses();
  if (isNativeError(value) || value instanceof Error)
    throw new TypeError(`the handler returned a ${value.name} instead of throwing it`, { cause: value });
  const isOwnForm = typeof (Object(value) as { toJSON?: unknown }).toJSON === 'function';
  const text = isOwnForm || !isMisread(value) ? JSON.stringify(value) : undefined;
  // JSON has that for a Map, a Promise and others whose content it does not see.
  const isEmptied = text === '{}' && !isOwnForm;
  if (text !== undefined && !isEmptied)
    return new Response(text, { headers: { 'content-type': 'application/json' } });
  throw new TypeError(
    `the handler returned ${nameOf(value)}: return a Response, a string, bytes, a stream, or an object for JSON`,
  );
}

/** JSON would have null for it, no form at all, or the inner state of a server. */
function isMisread(value: unknown): boolean {
  if (typeof value === 'number') return !Number.isFinite(value);
  return typeof value === 'bigint' || value instanceof EventEmitter;
}

function nameOf(value: unknown): string {
  if (typeof value === 'number') return String(value);
  if (typeof value !== 'object' || value === null) return `a ${typeof value}`;
  const name: unknown = value.constructor?.name;
  return typeof name === 'string' && name !== ''
    ? `an object of class ${name}`
    : 'an object with no class name';
}

/** @param piece of a stream that the handler returned */
export function toBytes(piece: unknown): Uint8Array {
  if (piece instanceof Uint8Array) return piece;
  if (typeof piece === 'string') return Buffer.from(piece);
  if (isAnyArrayBuffer(piece)) return new Uint8Array(piece);
  if (ArrayBuffer.isView(piece)) return new Uint8Array(piece.buffer, piece.byteOffset, piece.byteLength);
  throw new TypeError(
    `the stream returned by the handler produced ${nameOf(piece)} instead of text or bytes`,
  );
}
