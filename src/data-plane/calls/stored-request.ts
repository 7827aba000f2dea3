/**
 * Gives a stored asynchronous call the shape of a caller's request, so that it is queued and sent like any
 * other. run.ts creates it for each attempt. In place of a caller, it collects the response in memory, up to
 * the size that can be stored.
 */
import type { CallRequest, CallResponse } from '../../core/model/call.ts';
import { limits } from '../../lib/limits.ts';
import type { ByteSource } from '../../ports/byte-stream.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import { sourceOf } from '../http/byte-source.ts';

/** The response headers that are not stored, because they describe one transfer of the response. */
const NOT_STORED: ReadonlySet<string> = new Set(['content-length', 'trailer', 'x-call-id']);

export interface ResponseHandlers {
  /** The headers have arrived, and the body follows. */
  onHead(): void;
  /** The body has passed the size that can be stored. It is discarded, but still read to its end. */
  onOverflow(): void;
  onEnd(response: CallResponse, isTruncated: boolean): void;
  /** The body has broken off. */
  onBroken(): void;
}

export class StoredRequest implements InboundRequest {
  readonly method: string;
  readonly target: string;
  readonly host: string = '';
  readonly headers: HeaderList;
  readonly body: ByteSource | undefined;
  readonly contentLength: number | undefined;
  readonly remoteAddress: string = '';
  readonly isEncrypted: boolean = false;
  readonly #handlers: ResponseHandlers;

  constructor({ method, target, headers, body }: CallRequest, added: HeaderList, handlers: ResponseHandlers) {
    this.method = method;
    this.target = target;
    this.headers = [...headers, ...added];
    this.body = body.length === 0 ? undefined : sourceOf(body);
    this.contentLength =
      body.length === 0 && (method === 'GET' || method === 'HEAD') ? undefined : body.length;
    this.#handlers = handlers;
  }

  /** Does nothing, because no caller can leave. run.ts ends an attempt directly if it has to. */
  onGone(): void {}

  respond(status: number, all: HeaderList, body: ByteSource | Uint8Array | undefined): void {
    const handlers = this.#handlers;
    const headers = all.filter(([name]) => !NOT_STORED.has(name));
    if (body === undefined || body instanceof Uint8Array)
      return handlers.onEnd({ status, headers, body: body ?? new Uint8Array(0) }, false);
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    handlers.onHead();
    body.start({
      write: (chunk) => {
        const room = limits.callBodyBytes - bytes;
        bytes += chunk.length;
        if (room < 0) return true;
        if (chunk.length <= room) chunks.push(Buffer.from(chunk));
        else {
          chunks.length = 0;
          handlers.onOverflow();
        }
        return true;
      },
      end: () =>
        handlers.onEnd({ status, headers, body: Buffer.concat(chunks) }, bytes > limits.callBodyBytes),
      fail: () => handlers.onBroken(),
    });
  }

  abort(): void {
    this.#handlers.onBroken();
  }
}
