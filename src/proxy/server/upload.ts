/** The body of a caller's request, from the bytes of the connection to whoever reads it. */
import { BodyPipe } from '../common/body-pipe.ts';
import { ChunkedDecoder } from '../common/h1-chunks.ts';
import type { RequestHead } from './h1-request-head.ts';

/** Reading a body below this size takes less time than a new connection. */
const SMALL_BODY_BYTES = 262_144;

export class Upload {
  readonly body: BodyPipe;
  readonly #pause: () => void;
  readonly #decoder: ChunkedDecoder | undefined;
  #left: number;
  readonly #isSmall: boolean;
  /** The caller waits for `100 Continue`. */
  isHeldBack: boolean;
  /** Somebody waits for more of it. */
  isWanted = false;
  readonly #emit = (slice: Buffer): void => {
    if (this.body.push(slice)) return;
    this.isWanted = false;
    this.#pause();
  };

  /**
   * @param pause nothing more should be read for now
   * @param resume its reader takes more, or nothing of it any more
   */
  constructor(head: RequestHead, pause: () => void, resume: () => void) {
    this.#pause = pause;
    this.#decoder = head.isChunked ? new ChunkedDecoder() : undefined;
    this.#left = head.contentLength ?? 0;
    this.#isSmall = !head.isChunked && this.#left <= SMALL_BODY_BYTES;
    this.isHeldBack = head.expectsContinue;
    this.body = new BodyPipe((flowing) => {
      this.isWanted = flowing;
      if (flowing) resume();
    }, resume);
  }

  get isComplete(): boolean {
    return this.#decoder === undefined ? this.#left === 0 : this.#decoder.done;
  }

  /** A caller that waits for `100 Continue` may never send the rest. */
  get isWorthReading(): boolean {
    return this.#isSmall && !this.isHeldBack;
  }

  /**
   * @returns the index behind the last byte that belongs to it
   * @throws ProtocolError
   */
  read(bytes: Buffer, from: number): number {
    this.isHeldBack = false;
    let at = from;
    if (this.#decoder !== undefined) at = this.#decoder.read(bytes, from, this.#emit);
    else {
      at = Math.min(bytes.length, from + this.#left);
      this.#left -= at - from;
      this.#emit(bytes.subarray(from, at));
    }
    if (this.isComplete) {
      this.isWanted = false;
      this.body.end(this.#decoder?.trailers);
    }
    return at;
  }
}
