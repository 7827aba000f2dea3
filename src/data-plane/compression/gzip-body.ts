/**
 * Compresses a response body piece by piece as it arrives, for compression.ts. It begins to read when it is
 * created, so that a body that is already complete can be taken whole instead.
 *
 *   GZ1  No byte waits for a later one: a piece consists of the bytes that have arrived.
 *   GZ2  A piece that the deflater refuses is sent uncompressed, within the same gzip stream.
 *   GZ3  Only a body that has ended gets the end of a gzip stream. A failure stays a failure.
 *   GZ4  The source resumes only when the caller takes more. Bytes that waited for a slow caller would
 *        outlive V8's young generation.
 */
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';
import type { Deflater } from '../../ports/deflater.ts';
import { GZIP_HEADER, gzipEnd, storedBlocks } from './gzip-format.ts';
import { MIN_BODY_BYTES } from './rules.ts';

/**
 * Before `start`, the source (the function's body) pauses when this much is unread. Up to this size, the body
 * may still turn out to be whole.
 */
const WHOLE_BYTES = 65_536;
/**
 * After `start`, the source pauses when this much is unread. A smaller piece comes from a live stream. If the
 * deflater (the port that compresses) has a queue, such a piece is sent uncompressed instead of waiting.
 */
const FULL_PIECE_BYTES = 32_768;

export class GzipBody implements ByteSource, ByteSink {
  readonly #source: ByteSource;
  readonly #deflater: Deflater;
  readonly #id = Symbol('body');
  #sink: ByteSink | undefined = undefined;
  #unread: Uint8Array[] = [];
  #unreadBytes = 0;
  #offset = 0;
  #crc32 = 0;
  /**
   * The state is `blocked` before `start` and while the caller takes no more bytes, and `ready` when the next
   * piece may be sent.
   */
  #state: 'blocked' | 'ready' | 'deflating' | 'over' = 'blocked';
  #isSourcePaused = false;
  #hasEnded = false;
  #trailers: Trailers | undefined = undefined;
  #error: Error | undefined = undefined;

  constructor(source: ByteSource, deflater: Deflater) {
    this.#source = source;
    this.#deflater = deflater;
    source.start(this);
  }

  /**
   * Returns the plain body if all of it has arrived and it has no trailers. `start` must not be called then.
   */
  whole(): Uint8Array | undefined {
    return this.#hasEnded && (this.#trailers?.length ?? 0) === 0 ? this.#takeUnread() : undefined;
  }

  start(sink: ByteSink): void {
    this.#sink = sink;
    if (this.#state !== 'over') this.#send(GZIP_HEADER);
  }

  resume(): void {
    if (this.#state !== 'blocked' || this.#sink === undefined) return;
    this.#state = 'ready';
    this.#advance();
  }

  cancel(): void {
    this.#state = 'over';
    this.#unread = [];
    this.#source.cancel();
  }

  write(chunk: Uint8Array): boolean {
    if (chunk.length > 0) this.#unread.push(chunk);
    this.#unreadBytes += chunk.length;
    // The next step is deferred, because one read of a socket may contain many chunks, and the end.
    if (this.#state === 'ready' && this.#unread.length === 1) queueMicrotask(() => this.#advance());
    this.#isSourcePaused = this.#unreadBytes >= (this.#sink === undefined ? WHOLE_BYTES : FULL_PIECE_BYTES);
    return !this.#isSourcePaused;
  }

  end(trailers?: Trailers): void {
    this.#hasEnded = true;
    this.#trailers = trailers;
    this.#advance();
  }

  fail(error: Error): void {
    this.#error = error;
    this.#advance();
  }

  #advance(): void {
    const sink = this.#sink;
    if (sink === undefined || this.#state === 'over' || this.#state === 'deflating') return;
    if (this.#state === 'ready' && this.#unread.length > 0) return this.#deflate();
    if (this.#error !== undefined) {
      this.#state = 'over';
      sink.fail(this.#error);
    } else if (this.#state === 'ready' && this.#hasEnded) {
      this.#state = 'over';
      sink.write(gzipEnd(this.#crc32, this.#offset));
      sink.end(this.#trailers);
    } else if (this.#state === 'ready' && this.#isSourcePaused) {
      this.#isSourcePaused = false;
      this.#source.resume();
    }
  }

  #deflate(): void {
    const isStored = this.#unreadBytes < (this.#deflater.hasQueue ? FULL_PIECE_BYTES : MIN_BODY_BYTES);
    const bytes = this.#takeUnread(!isStored);
    const piece = { body: this.#id, offset: this.#offset, bytes, isDisposable: true };
    this.#offset += bytes.length;
    this.#crc32 = this.#deflater.crc32(bytes, this.#crc32);
    this.#state = 'deflating';
    const done = (blocks: Uint8Array | undefined): void => {
      if (this.#state !== 'over') this.#send(blocks ?? Buffer.concat(storedBlocks(bytes)));
    };
    if (isStored) done(undefined);
    else this.#deflater.deflate(piece, done);
  }

  #send(bytes: Uint8Array): void {
    this.#state = 'blocked';
    if (this.#sink?.write(bytes) === true) this.resume();
    else this.#advance();
  }

  /** @param isCopy whether the result must share no memory with the source */
  #takeUnread(isCopy = false): Uint8Array {
    const chunks = this.#unread;
    this.#unread = [];
    this.#unreadBytes = 0;
    return (chunks.length === 1 && !isCopy ? chunks[0] : undefined) ?? Buffer.concat(chunks);
  }
}
