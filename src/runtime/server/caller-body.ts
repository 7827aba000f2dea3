/**
 * The body of a caller's request. It is received from the start, also while the function has not asked for
 * it.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { whenLeft } from '../caller-signal.ts';
import { Buffer } from '../node-globals.ts';
import { webStreams } from '../undici.ts';

/** Read ahead of the handler, at most about this much. */
const BUFFER_BYTES = 65_536;

type Reader = Pick<ReadableStreamDefaultController<Buffer>, 'close' | 'desiredSize' | 'enqueue' | 'error'>;

/**
 * With backpressure. The unread part is discarded after the response, because the next request follows on the
 * connection.
 */
export class CallerBody {
  readonly #incoming: IncomingMessage;
  /** Those that no stream has taken. */
  #chunks: Buffer[] = [];
  #chunkBytes = 0;
  #end: 'complete' | Error | undefined;
  #stream: Reader | undefined;
  /** Set by {@link bytes}. */
  #onEnd: (() => void) | undefined;

  constructor(incoming: IncomingMessage, response: ServerResponse) {
    this.#incoming = incoming;
    const cutOff = (): void => this.#fail('the caller disconnected');
    incoming.on('data', (chunk: Buffer) => this.#receive(chunk));
    incoming.on('end', () => this.#finish('complete'));
    incoming.on('error', (error) => this.#finish(error));
    incoming.on('close', cutOff);
    // Its connection may stay open until the handler is done.
    whenLeft(response, () => {
      if (!incoming.complete) cutOff();
    });
    response.on('finish', () => {
      if (this.#end !== 'complete') this.#discard();
      this.#fail('the response was already sent');
    });
  }

  /** Call this at most once. */
  bytes(): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      // V8 allocates a function that is assigned directly to a property in its old generation. It would keep
      // each request until a major collection, and the heap would grow by 100 MiB.
      const onEnd = (): void => {
        const chunks = this.#take();
        if (this.#end instanceof Error) reject(this.#end);
        else resolve(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks));
      };
      this.#onEnd = onEnd;
      if (this.#end === undefined) this.#incoming.resume();
      else onEnd();
    });
  }

  /** Call this at most once. After {@link bytes} the stream is empty. */
  stream(): ReadableStream<Uint8Array> {
    const { ReadableStream } = webStreams();
    if (this.#onEnd !== undefined) return new ReadableStream({ start: (reader) => reader.close() });
    return new ReadableStream<Uint8Array>(
      {
        start: (reader) => {
          this.#stream = reader;
          for (const chunk of this.#take()) reader.enqueue(chunk);
          this.#endStream();
        },
        pull: () => void this.#incoming.resume(),
        cancel: () => {
          this.#stream = undefined;
          this.#discard();
        },
      },
      { highWaterMark: BUFFER_BYTES, size: (chunk) => chunk.byteLength },
    );
  }

  #receive(chunk: Buffer): void {
    if (this.#end !== undefined) return;
    if (this.#stream === undefined) {
      this.#chunks.push(chunk);
      this.#chunkBytes += chunk.length;
    } else this.#stream.enqueue(chunk);
    const room = this.#stream === undefined ? BUFFER_BYTES - this.#chunkBytes : this.#stream.desiredSize;
    if ((room ?? 0) <= 0 && this.#onEnd === undefined) this.#incoming.pause();
  }

  #take(): Buffer[] {
    const chunks = this.#chunks;
    this.#chunks = [];
    return chunks;
  }

  #fail(reason: string): void {
    if (this.#end === undefined) this.#finish(new Error(reason));
  }

  #finish(end: 'complete' | Error): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#endStream();
    this.#onEnd?.();
  }

  #endStream(): void {
    if (this.#end === 'complete') this.#stream?.close();
    else if (this.#end !== undefined) this.#stream?.error(this.#end);
  }

  #discard(): void {
    this.#incoming.removeAllListeners('data');
    this.#incoming.resume();
  }
}
