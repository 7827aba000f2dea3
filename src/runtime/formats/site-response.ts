/**
 * The requests and responses of a site. They are plain data, because a `Response` copies its body, and sends
 * a large or compressed one through a web stream. `Headers` would check and sort each field.
 */
import type { ServerResponse } from 'node:http';
import { types } from 'node:util';
import { Buffer } from '../node-globals.ts';
import { webStreams } from '../undici.ts';
import { webClasses } from '../web-classes.ts';
import { sendResponse, write } from '../web-handler.ts';

/** A value that is there at once, unless it needs a read. The tracking of calls makes promises costly. */
export type Soon<T> = T | Promise<T>;

export function andThen<T, Next>(value: Soon<T>, use: (value: T) => Soon<Next>): Soon<Next> {
  return types.isPromise(value) ? value.then(use) : use(value);
}

/** Its name is in lower case. */
export type Field = [name: string, value: string];

export interface SiteRequest {
  readonly method: string;
  readonly url: string;
  /** Names must be given in lower case. */
  readonly headers: Pick<Headers, 'get' | 'has'>;
}

export interface SiteResponse {
  readonly status: number;
  readonly headers: Field[];
  /** The bytes belong to the cache. Pieces hold no file descriptor until the first is read. */
  readonly body: Buffer | AsyncGenerator<Buffer, void> | null;
  /** The site has compressed the body. */
  readonly isCompressed?: boolean;
}

/** For a handler, which gets copies of the bytes. */
export function webResponseOf({ status, headers, body }: SiteResponse): Response {
  const { Response } = webClasses();
  if (body === null || Buffer.isBuffer(body)) return new Response(body, { status, headers });
  const copies = async function* (): AsyncGenerator<Uint8Array> {
    for await (const piece of body) yield Buffer.from(piece);
  };
  return new Response(webStreams().ReadableStream.from(copies()), { status, headers });
}

/** @returns undefined if the response was written at once */
export function send(found: SiteResponse, response: ServerResponse): Promise<void> | undefined {
  const { status, headers, body, isCompressed = false } = found;
  // A rule may name an encoding that the file does not have, which only its bytes show.
  if (!isCompressed && headers.some(([name]) => name === 'content-encoding'))
    return sendResponse(webResponseOf(found), response);
  const head: string[] = [];
  for (const [name, value] of headers) head.push(name, value);
  if (body !== null && !Buffer.isBuffer(body)) return sendPieces(status, head, body, response);
  response.writeHead(status, head).end(body ?? undefined);
  return undefined;
}

/** The head waits for the first piece, so that a file that cannot be read still gets a 500. */
async function sendPieces(
  status: number,
  head: string[],
  pieces: AsyncIterable<Buffer>,
  response: ServerResponse,
): Promise<void> {
  for await (const piece of pieces) {
    if (!response.headersSent) response.writeHead(status, head);
    await write(response, piece);
    if (response.destroyed) return;
  }
  response.end();
}
