/**
 * A response body that the data plane can end before its sandbox does. reply.ts wraps streamed responses in
 * it, so that it can close or cut them when their sandbox has to stop. The sandbox then sees its caller
 * leave.
 */
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';

export class InterruptibleBody implements ByteSource, ByteSink {
  /** Whether the body has not ended in any way. */
  isOpen = true;
  readonly #source: ByteSource;
  #sink: ByteSink | undefined = undefined;
  /**
   * An interruption that came before the reader started the body. That can happen to a pipelined response,
   * which waits for earlier ones on its connection. The interruption is carried out in `start`.
   */
  #onStart: (() => void) | undefined = undefined;

  constructor(source: ByteSource) {
    this.#source = source;
  }

  /**
   * Ends the body for its reader, and cancels the source.
   * @param how an error, or the trailers of a normal end
   */
  interrupt(how?: Error | Trailers): void {
    if (!this.isOpen) return;
    const finish = (): void => (how instanceof Error ? this.fail(how) : this.end(how));
    this.cancel();
    if (this.#sink === undefined) this.#onStart = finish;
    else finish();
  }

  start(sink: ByteSink): void {
    this.#sink = sink;
    if (this.#onStart === undefined) this.#source.start(this);
    else this.#onStart();
  }

  resume(): void {
    this.#source.resume();
  }

  cancel(): void {
    this.isOpen = false;
    this.#source.cancel();
  }

  write(chunk: Uint8Array): boolean {
    return this.#sink?.write(chunk) ?? false;
  }

  end(trailers?: Trailers): void {
    this.isOpen = false;
    this.#sink?.end(trailers);
  }

  fail(error: Error): void {
    this.isOpen = false;
    this.#sink?.fail(error);
  }
}
