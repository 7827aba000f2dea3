/** Sends the signed requests of the AWS SDK, whose own handler knows no proxies. */
import { Readable } from 'node:stream';
import { errors, type Dispatcher } from 'undici';
import { isBatonError } from '../../lib/errors.ts';
import { connectionCode } from '../../os/outbound.ts';

/** For one request with its retries. It ends a transfer that only trickles. */
export const REQUEST_MS = 300_000;
/** The most of a response that is held in memory, such as a page of a list. */
const MAX_RESPONSE_BYTES = 64 * 1_048_576;
const PIECE_BYTES = 65_536;
const OK = 200;
const PARTIAL_CONTENT = 206;

interface SignedRequest {
  readonly method: string;
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: Record<string, string>;
  readonly body?: Uint8Array | string;
}

export interface SendOptions {
  readonly abortSignal: AbortSignal;
  /** The longest silence of the store, in ms. Default: the agent's. */
  readonly requestTimeout?: number;
}

export class S3Transport {
  readonly #agent: Dispatcher;
  readonly #origin: string;

  constructor(agent: Dispatcher, endpoint: string) {
    this.#agent = agent;
    this.#origin = new URL(endpoint).origin;
  }

  async handle(
    { method, path, query, headers, body }: SignedRequest,
    { abortSignal, requestTimeout }: SendOptions,
  ): Promise<{ response: object }> {
    const search = new URLSearchParams(query).toString().replaceAll('+', '%20');
    try {
      const response = await this.#agent.request({
        origin: this.#origin,
        path: search === '' ? path : `${path}?${search}`,
        method,
        headers,
        body: body instanceof Uint8Array ? Readable.from(inPieces(body)) : (body ?? null),
        signal: abortSignal,
        headersTimeout: requestTimeout ?? null,
        bodyTimeout: requestTimeout ?? null,
        // More than a range, so that a slow reader does not stall the store's connection.
        highWaterMark: MAX_RESPONSE_BYTES,
      });
      const length = Number(response.headers['content-length'] ?? Infinity);
      // A store, or a cache in front of it, may ignore the range and send an object of any size.
      if ('range' in headers && response.statusCode === OK && length > MAX_RESPONSE_BYTES)
        return { response };
      const { statusCode } = response;
      const pieces = await (statusCode === PARTIAL_CONTENT
        ? streamedRange(response.body)
        : wholeBody(response.body));
      abortSignal.throwIfAborted();
      return {
        response: {
          statusCode,
          headers: response.headers,
          body: Readable.from(pieces, { highWaterMark: 1 }),
        },
      };
    } catch (error) {
      if (isBatonError(error)) throw error;
      // The SDK decides about retries by the code.
      const code = abortSignal.aborted ? 'ETIMEDOUT' : connectionCode(error);
      throw Object.assign(new Error(code, { cause: error }), { code });
    }
  }
}

/** Each piece restarts the time limit, so a slow upload does not count as silence. */
function* inPieces(bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES);
}

async function wholeBody(body: AsyncIterable<Buffer>): Promise<Buffer[]> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of body) {
    bytes += piece.length;
    if (bytes > MAX_RESPONSE_BYTES) throw new errors.ResponseExceededMaxSizeError();
    pieces.push(piece);
  }
  return pieces;
}

/**
 * Waits for the first piece, so that a range without any bytes fails as a request, and is repeated like one.
 */
async function streamedRange(body: Readable): Promise<AsyncIterable<Buffer>> {
  const rest: AsyncIterator<Buffer> = body[Symbol.asyncIterator]();
  return untilInterrupted(await rest.next(), rest);
}

/** An interrupted range counts as a shorter one, so the download continues after its last byte. */
async function* untilInterrupted(
  first: IteratorResult<Buffer>,
  rest: AsyncIterator<Buffer>,
): AsyncGenerator<Buffer> {
  // The time that a slow reader takes between two pieces does not count.
  let waitedMs = 0;
  try {
    for (let next = first; next.done !== true;) {
      yield next.value;
      const askedMs = performance.now();
      next = await rest.next().catch(() => ({ done: true, value: undefined }) as const);
      waitedMs += performance.now() - askedMs;
      if (waitedMs > REQUEST_MS) throw Object.assign(new Error('ETIMEDOUT'), { code: 'ETIMEDOUT' });
    }
  } finally {
    await rest.return?.();
  }
}
