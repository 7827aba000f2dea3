/**
 * Reads the requests of one connection for simulated sandboxes. Bodies are skipped. node:http would take most
 * of the CPU time of a simulated start.
 */
import { ChunkedDecoder } from '../../proxy/common/h1-chunks.ts';
import { HeadParser } from '../../proxy/common/h1-head.ts';
import { parseRequestHead, type RequestHead } from '../../proxy/server/h1-request-head.ts';

export class RequestReader {
  readonly #onRequest: (request: RequestHead) => void;
  readonly #head = new HeadParser('request');
  /** Its body is being read. */
  #request: RequestHead | undefined;
  #bytesLeft = 0;
  #chunks: ChunkedDecoder | undefined;

  /** @param onRequest called at the end of the request's body */
  constructor(onRequest: (request: RequestHead) => void) {
    this.#onRequest = onRequest;
  }

  /** @throws ProtocolError */
  push(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      at = this.#request === undefined ? this.#readHead(bytes, at) : this.#readBody(bytes, at);
      const request = this.#request;
      if (request === undefined || this.#bytesLeft > 0 || this.#chunks?.done === false) continue;
      this.#request = undefined;
      this.#onRequest(request);
    }
  }

  #readHead(bytes: Buffer, from: number): number {
    const at = this.#head.read(bytes, from);
    if (!this.#head.isComplete) return at;
    const request = parseRequestHead(this.#head.take());
    this.#request = request;
    this.#bytesLeft = request.contentLength ?? 0;
    this.#chunks = request.isChunked ? new ChunkedDecoder() : undefined;
    return at;
  }

  #readBody(bytes: Buffer, from: number): number {
    if (this.#chunks !== undefined) return this.#chunks.read(bytes, from, () => undefined);
    const taken = Math.min(bytes.length - from, this.#bytesLeft);
    this.#bytesLeft -= taken;
    return from + taken;
  }
}
