/**
 * Carries a request or response body from the connection that reads it to the sink that consumes it, with
 * backpressure. The connection calls `push`, `end` and `fail`. The consumer sees a `ByteSource`
 * (ports/byte-stream.ts), which it may start late, so the pipe buffers the first bytes. Both the server and
 * the client of the proxy use it.
 */
import { assert } from '../../lib/assert.ts';
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';

/**
 * The bytes that may be buffered before a sink has started. The connection keeps reading up to this size, so
 * that it notices if the other side closes.
 */
const UNSTARTED_BYTES = 65_536;

type End =
  | { readonly kind: 'end'; readonly trailers: Trailers | undefined }
  | { readonly kind: 'fail'; readonly error: Error };

export class BodyPipe implements ByteSource {
  readonly #onFlow: (flowing: boolean) => void;
  readonly #onCancel: () => void;
  #sink: ByteSink | undefined = undefined;
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;
  /** The way in which the connection has ended the body. The sink may not have received that end yet. */
  #end: End | undefined = undefined;
  /** Whether chunks must be buffered, because the sink has paused or has not started. */
  #blocked = true;
  /** Whether the sink has received the end or the failure, or has cancelled the body. */
  #over = false;

  /**
   * @param onFlow is called when the connection may read more
   * @param onCancel is called when the consumer wants no more of the body
   */
  constructor(onFlow: (flowing: boolean) => void, onCancel: () => void) {
    this.#onFlow = onFlow;
    this.#onCancel = onCancel;
  }

  start(sink: ByteSink): void {
    assert(this.#sink === undefined, 'a body is read once');
    this.#sink = sink;
    this.resume();
  }

  resume(): void {
    if (this.#sink === undefined || this.#over) return;
    this.#blocked = false;
    while (this.#pending.length > 0 && !this.#blocked) {
      const chunk = this.#pending.shift();
      if (chunk !== undefined && !this.#sink.write(chunk)) this.#blocked = true;
      if (this.#isOver()) return;
    }
    if (this.#blocked) return;
    if (this.#end !== undefined) this.#finish(this.#end);
    else this.#onFlow(true);
  }

  cancel(): void {
    if (this.#over) return;
    this.#over = true;
    this.#pending = [];
    this.#onCancel();
  }

  /** Passes on or buffers a chunk. Returns false if the connection should stop reading for now. */
  push(chunk: Uint8Array): boolean {
    if (this.#over) return true;
    if (this.#blocked || this.#sink === undefined) {
      this.#pending.push(chunk);
      this.#pendingBytes += chunk.length;
      return this.#sink === undefined && this.#pendingBytes < UNSTARTED_BYTES;
    }
    if (!this.#sink.write(chunk)) this.#blocked = true;
    return !this.#blocked;
  }

  end(trailers?: Trailers): void {
    this.#settle({ kind: 'end', trailers });
  }

  fail(error: Error): void {
    this.#settle({ kind: 'fail', error });
  }

  #settle(end: End): void {
    if (this.#over || this.#end !== undefined) return;
    this.#end = end;
    // A failure is reported at once, even if the sink has paused.
    if (this.#sink !== undefined && (end.kind === 'fail' || !this.#blocked)) this.#finish(end);
  }

  #finish(end: End): void {
    this.#over = true;
    this.#pending = [];
    if (end.kind === 'end') this.#sink?.end(end.trailers);
    else this.#sink?.fail(end.error);
  }

  /**
   * Returns `#over`. A direct read would not do after a call to the sink: the sink may cancel the body, but
   * the compiler assumes that the field is unchanged.
   */
  #isOver(): boolean {
    return this.#over;
  }
}
