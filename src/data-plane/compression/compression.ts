/**
 * Compresses a function's response with gzip, if rules.ts allows that (ADR 85). It is the last stage of the
 * response: observed-request.ts calls it, in the data plane that the caller has reached.
 *
 * A body that has already arrived, without trailers, is compressed whole, or stays plain if it is very small.
 * Any other is compressed as a stream (gzip-body.ts). The deflater is the port that does the compression.
 * While it is busy, responses stay uncompressed.
 */
import type { ByteSource } from '../../ports/byte-stream.ts';
import type { Deflater } from '../../ports/deflater.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import type { Clock } from '../../ports/system.ts';
import type { Counter } from '../monitoring/instruments.ts';
import { GzipBody } from './gzip-body.ts';
import { GZIP_HEADER, gzipEnd } from './gzip-format.ts';
import {
  gzipHeaders,
  isCompressible,
  MIN_BODY_BYTES,
  notModifiedHeaders,
  takesGzip,
  withVary,
} from './rules.ts';

export class Compression {
  readonly #deflater: Deflater;
  readonly #clock: Pick<Clock, 'soon'>;
  readonly #results: Counter;

  constructor(deflater: Deflater, clock: Pick<Clock, 'soon'>, results: Counter) {
    this.#deflater = deflater;
    this.#clock = clock;
    this.#results = results;
  }

  /**
   * Calls `request.respond` with the compressed or the plain response, possibly in a later turn of the event
   * loop.
   */
  respond(request: InboundRequest, status: number, given: HeaderList, body: ByteSource | undefined): void {
    if (!isCompressible(status, given)) return request.respond(status, given, body);
    if (status === 304) return request.respond(status, notModifiedHeaders(request.headers, given), body);
    const headers = withVary(given);
    if (body === undefined || !takesGzip(request)) return request.respond(status, headers, body);
    if (this.#deflater.isBusy) {
      this.#results.inc('busy');
      return request.respond(status, headers, body);
    }
    const stream = new GzipBody(body, this.#deflater);
    // Most bodies arrive with their headers. Their size is then known, even without a Content-Length.
    this.#clock.soon(() => {
      const bytes = stream.whole();
      if (bytes !== undefined) return this.#respondWhole(request, status, headers, bytes);
      this.#results.inc('compressed');
      request.respond(status, gzipHeaders(headers), stream);
    });
  }

  #respondWhole(request: InboundRequest, status: number, headers: HeaderList, bytes: Uint8Array): void {
    if (bytes.length < MIN_BODY_BYTES) return request.respond(status, headers, bytes);
    this.#deflater.deflate({ body: Symbol('body'), offset: 0, bytes }, (blocks) => {
      this.#results.inc(blocks === undefined ? 'busy' : 'compressed');
      if (blocks === undefined) return request.respond(status, headers, bytes);
      const end = gzipEnd(this.#deflater.crc32(bytes, 0), bytes.length);
      request.respond(status, gzipHeaders(headers), Buffer.concat([GZIP_HEADER, blocks, end]));
    });
  }
}
