/**
 * Wraps a request to apply two settings of its function: the body is bounded by `maxBody`, and every response
 * gets the CORS headers. gate.ts wraps the requests that it admits or rejects. The gate checks a declared
 * length itself, so only a body of unknown length is counted here, as it streams.
 */
import { withCors } from '../../core/access/cors.ts';
import type { AccessSettings, CorsRule } from '../../core/model/functions/access.ts';
import type { ByteSource } from '../../ports/byte-stream.ts';
import type { Gone, HeaderList, InboundRequest } from '../../ports/http-front.ts';
import { headerOf } from '../http/headers.ts';

const TOO_LARGE = new Error('the request body exceeds maxBody');

export class GuardedRequest implements InboundRequest {
  readonly method: string;
  readonly target: string;
  readonly host: string;
  readonly headers: HeaderList;
  readonly body: ByteSource | undefined;
  readonly contentLength: number | undefined;
  readonly upgrade: string | undefined;
  readonly isGrpc: boolean | undefined;
  readonly remoteAddress: string;
  readonly isEncrypted: boolean;
  readonly #request: InboundRequest;
  readonly #cors: CorsRule | undefined;
  #onGone: ((how: Gone) => void) | undefined = undefined;
  #isAnswered = false;
  #isTooLarge = false;

  /** @param headers the request headers that the function may receive */
  constructor(
    request: InboundRequest,
    { cors, maxBody }: AccessSettings,
    headers: HeaderList = request.headers,
  ) {
    const { body, contentLength, upgrade } = request;
    this.method = request.method;
    this.target = request.target;
    this.host = request.host;
    this.headers = headers;
    this.contentLength = contentLength;
    this.upgrade = upgrade;
    this.isGrpc = request.isGrpc;
    this.remoteAddress = request.remoteAddress;
    this.isEncrypted = request.isEncrypted;
    const isUnbounded = body !== undefined && contentLength === undefined && upgrade === undefined;
    this.body = isUnbounded && maxBody !== undefined ? this.#bounded(body, maxBody) : body;
    this.#request = request;
    this.#cors = cors;
  }

  onGone(handler: (how: Gone) => void): void {
    this.#onGone = handler;
    this.#request.onGone((how) => {
      // Once the body is too large, `#refuse` reports that to the handler, so other reasons are not passed
      // on.
      if (!this.#isTooLarge) handler(how);
    });
  }

  inform(status: number, headers: HeaderList): void {
    this.#request.inform?.(status, headers);
  }

  respond(status: number, headers: HeaderList, body: ByteSource | Uint8Array | undefined): void {
    this.#isAnswered = true;
    const cors = this.#cors;
    const all = cors === undefined ? headers : withCors(headers, cors, headerOf(this.headers, 'origin'));
    this.#request.respond(status, all, body);
  }

  abort(): void {
    this.#request.abort();
  }

  /**
   * Returns a body that fails at the limit. The function receives no byte beyond it, and no end of the body.
   */
  #bounded(source: ByteSource, maxBytes: number): ByteSource {
    let bytes = 0;
    return {
      start: (sink) =>
        source.start({
          write: (chunk) => {
            bytes += chunk.length;
            if (bytes <= maxBytes) return sink.write(chunk);
            if (this.#isTooLarge) return false;
            this.#isTooLarge = true;
            // The failure is deferred, because this write may happen while the body's reader is still inside
            // `start`.
            queueMicrotask(() => {
              this.#refuse();
              sink.fail(TOO_LARGE);
              source.cancel();
            });
            return false;
          },
          end: (trailers) => {
            if (!this.#isTooLarge) sink.end(trailers);
          },
          fail: (error) => {
            if (!this.#isTooLarge) sink.fail(error);
          },
        }),
      resume: () => source.resume(),
      cancel: () => source.cancel(),
    };
  }

  /** Reports the body as too large. A response that has begun cannot become a 413, so it is aborted. */
  #refuse(): void {
    if (this.#isAnswered) this.#request.abort();
    this.#onGone?.('too-large');
  }
}
