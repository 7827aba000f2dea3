/**
 * Writes the request body of a gRPC call to an HTTP/2 stream, for h2-exchange.ts.
 *
 * It retains the beginning of the body until the sandbox has responded, so that the call can be repeated on
 * another stream. A stream that was refused, or that came after the last one of a closing session, was not
 * processed and may be sent again (RFC 9113, section 8.7).
 */
import type { ClientHttp2Stream } from 'node:http2';
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';
import { inNextTurn } from '../common/fairness.ts';
import { fieldsOf } from '../common/h2-fields.ts';

/** A body is retained for a repeat up to this size. */
const MAX_REPLAY_BYTES = 65_536;

export class CallBody implements ByteSink {
  readonly #source: ByteSource;
  readonly #onBroken: () => void;
  /** The current stream, which is undefined between two streams. */
  #stream: ClientHttp2Stream | undefined = undefined;
  /** The chunks that were read from the source so far. It is undefined once the call cannot be repeated. */
  #replay: Uint8Array[] | undefined = [];
  #replayBytes = 0;
  #trailers: Trailers = [];
  #isStarted = false;
  #isOver = false;

  /** @param onBroken is called if the source fails, so that the body will never be complete */
  constructor(source: ByteSource, onBroken: () => void) {
    this.#source = source;
    this.#onBroken = onBroken;
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  /** Whether everything that was read from the source is still retained, so that it can be sent again. */
  get isWhole(): boolean {
    return this.#replay !== undefined;
  }

  /** Sends the body on this stream: first the retained chunks, and then the rest as the source gives it. */
  sendOn(stream: ClientHttp2Stream): void {
    this.#stream = stream;
    stream.once('wantTrailers', () => stream.sendTrailers(fieldsOf(this.#trailers)));
    stream.on('drain', () => inNextTurn(() => this.#source.resume()));
    for (const chunk of this.#replay ?? []) stream.write(chunk);
    if (this.#isOver) stream.end();
    else if (this.#isStarted) this.#source.resume();
    else {
      this.#isStarted = true;
      this.#source.start(this);
    }
  }

  /** Detaches the body from a stream that is gone. `sendOn` continues it on the next one. */
  takeBack(): void {
    this.#stream = undefined;
  }

  /** Drops the retained bytes, because the body will not be sent again. */
  release(): void {
    this.#replay = undefined;
  }

  /** Cancels the source, because the rest of the body is not wanted. */
  stop(): void {
    this.#replay = undefined;
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#isStarted) this.#source.cancel();
  }

  write(chunk: Uint8Array): boolean {
    if (this.#isOver) return true;
    this.#replay?.push(chunk);
    this.#replayBytes += chunk.length;
    if (this.#stream === undefined || this.#stream.writableEnded) return false;
    if (this.#replayBytes > MAX_REPLAY_BYTES) this.#replay = undefined;
    return this.#stream.write(chunk);
  }

  end(trailers?: Trailers): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#trailers = trailers ?? [];
    this.#stream?.end();
  }

  fail(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onBroken();
  }
}
