/** A body between the connection that reads it and the sink that takes it, with backpressure. */
import { assert } from '../../lib/assert.ts';
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';

/** Bytes that are read before anybody takes them, so that the connection's end is still noticed. */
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
  #end: End | undefined = undefined;
  #blocked = true;
  #over = false;

  /**
   * @param onFlow whether more may be read
   * @param onCancel the consumer wants no more of it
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

  /** False: nothing more should be read for now. */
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

  /** A method, because the compiler would assume that calls to the sink change nothing. */
  #isOver(): boolean {
    return this.#over;
  }
}
