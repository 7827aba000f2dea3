import type { ByteSink, ByteSource } from '../../ports/byte-stream.ts';
import { sourceOf } from '../http/byte-source.ts';

/** As much as a queued request holds anyway. */
const COPY_BYTES = 65_536;

/** A request body that records whether reading has begun. After that the request cannot be sent again, except from a copy. */
export class OnceBody implements ByteSource {
  #source: ByteSource;
  #copy: readonly Uint8Array[] | undefined;
  started = false;
  /** Set it before the start. An owner may hand a request back, as after its restart. */
  keepsCopy = false;

  constructor(source: ByteSource) {
    this.#source = source;
  }

  /** Only this object can still provide the body. */
  get isCopied(): boolean {
    return this.#copy !== undefined;
  }

  start(sink: ByteSink): void {
    this.started = true;
    this.#source.start(this.keepsCopy ? this.#copying(sink) : sink);
  }

  resume(): void {
    this.#source.resume();
  }

  cancel(): void {
    this.#source.cancel();
  }

  /** @returns false if it cannot be read from its beginning: it is large, or its reading has not ended */
  rewind(): boolean {
    if (this.#copy === undefined) return !this.started;
    this.#source = sourceOf(Uint8Array.from(this.#copy.flatMap((chunk) => [...chunk])));
    this.started = false;
    return true;
  }

  #copying(sink: ByteSink): ByteSink {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    return {
      write: (chunk) => {
        bytes += chunk.length;
        if (bytes <= COPY_BYTES) chunks.push(chunk);
        else chunks.length = 0;
        return sink.write(chunk);
      },
      end: (trailers) => {
        if (bytes <= COPY_BYTES && (trailers?.length ?? 0) === 0) this.#copy = chunks;
        sink.end(trailers);
      },
      fail: (error) => sink.fail(error),
    };
  }
}
