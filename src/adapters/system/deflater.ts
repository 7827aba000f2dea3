/**
 * All responses share a few zlib streams, so a response that waits for its function or its caller holds none
 * (ADR 85).
 */
import { constants, crc32, createDeflateRaw, type DeflateRaw } from 'node:zlib';
import { limits } from '../../lib/limits.ts';
import { discard } from '../../os/garbage.ts';
import type { Deflater, Piece } from '../../ports/deflater.ts';
import type { Clock, Timer } from '../../ports/system.ts';

/** Half of libuv's threads. Files, name lookups and JWTs need the others. */
const LANES = 2;
/**
 * Each lane takes one piece in a turn of the event loop, so the wait depends on the number of pieces, however
 * small they are.
 */
const QUEUED_PIECES = 2 * LANES;
const BUSY_PIECES = 32 * LANES;
/** The default, 6, needs two thirds more CPU for a twentieth fewer bytes. */
const LEVEL = 3;
/** Output beyond the rest of this buffer needs a second trip to the thread. */
const OUTPUT_BYTES = 131_072;

interface Job {
  readonly piece: Piece;
  readonly timer: Timer;
  /** Undefined: it has been called. */
  done: ((blocks: Uint8Array | undefined) => void) | undefined;
}

export class ZlibDeflater implements Deflater {
  readonly #clock: Pick<Clock, 'after'>;
  /** The last one was used most recently. */
  readonly #idle = Array.from({ length: LANES }, () => new Lane());
  readonly #waiting = new Set<Job>();
  #bufferedBytes = 0;
  /** Lanes whose piece has timed out. */
  #overdue = 0;

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  /** The other half of the bytes is for responses that have begun. */
  get isBusy(): boolean {
    return (
      this.#bufferedBytes >= limits.compressionBytes / 2 || this.#waiting.size >= BUSY_PIECES || this.#isStuck
    );
  }

  get hasQueue(): boolean {
    return this.#waiting.size >= QUEUED_PIECES;
  }

  /** No thread has finished its piece in time. */
  get #isStuck(): boolean {
    return this.#overdue === LANES;
  }

  crc32(bytes: Uint8Array, previous: number): number {
    return crc32(bytes, previous);
  }

  deflate(piece: Piece, done: (blocks: Uint8Array | undefined) => void): void {
    if (this.#isStuck || this.#bufferedBytes + piece.bytes.length > limits.compressionBytes)
      return done(undefined);
    const timer = this.#clock.after(limits.compressionMs, () => {
      const hasBegun = !this.#waiting.delete(job);
      if (hasBegun) this.#overdue++;
      this.#settle(job, undefined);
      if (!hasBegun) free(piece);
    });
    const job: Job = { piece, timer, done };
    this.#bufferedBytes += piece.bytes.length;
    this.#waiting.add(job);
    this.#startNext();
  }

  #startNext(): void {
    const [job] = this.#waiting;
    const lane = job && this.#idle.pop();
    if (job === undefined || lane === undefined) return;
    this.#waiting.delete(job);
    lane.deflate(job.piece, (blocks) => {
      this.#idle.push(lane);
      this.#startNext();
      if (job.done === undefined) this.#overdue--;
      else this.#settle(job, blocks);
      free(job.piece);
    });
  }

  #settle(job: Job, blocks: Uint8Array | undefined): void {
    const { done } = job;
    job.done = undefined;
    job.timer.cancel();
    this.#bufferedBytes -= job.piece.bytes.length;
    done?.(blocks);
  }
}

/** A piece that has waited in the queue is old garbage, of which V8 keeps 64 MiB. */
function free({ bytes, isDisposable }: Piece): void {
  if (isDisposable === true) discard(bytes);
}

/** One zlib stream. It keeps its window only for the piece that directly follows its last one. */
class Lane {
  #stream: DeflateRaw | undefined;
  #next: Pick<Piece, 'body' | 'offset'> | undefined;
  #output: Buffer[] = [];
  /** The buffer that zlib wrote its last output to. It fills one before it allocates the next. */
  #filling: ArrayBufferLike | undefined;
  #done: Job['done'];

  deflate({ body, offset, bytes }: Piece, done: Job['done']): void {
    if (this.#next?.body !== body || this.#next.offset !== offset) this.#stream?.reset();
    this.#next = { body, offset: offset + bytes.length };
    this.#done = done;
    const stream = (this.#stream ??= this.#open());
    stream.write(bytes, (error) => {
      if (error) return;
      // Output that the stream has buffered is emitted by a read.
      while (stream.readableLength > 0) stream.read();
      this.#finish(this.#copyOutput());
    });
  }

  #copyOutput(): Uint8Array {
    const blocks = Buffer.concat(this.#output);
    for (const { buffer } of this.#output) {
      if (this.#filling !== undefined && this.#filling !== buffer) discard(new Uint8Array(this.#filling));
      this.#filling = buffer;
    }
    return blocks;
  }

  #open(): DeflateRaw {
    return createDeflateRaw({ level: LEVEL, flush: constants.Z_SYNC_FLUSH, chunkSize: OUTPUT_BYTES })
      .on('data', (chunk: Buffer) => this.#output.push(chunk))
      .on('error', () => {
        this.#stream = undefined;
        this.#finish(undefined);
      });
  }

  #finish(blocks: Uint8Array | undefined): void {
    const done = this.#done;
    this.#done = undefined;
    this.#output = [];
    done?.(blocks);
  }
}
