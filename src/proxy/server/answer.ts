/**
 * Writes one HTTP/1.1 response to a caller: its head, its body, and the framing of that body (RFC 9112,
 * section 6). inbound.ts creates it, and starts it when all earlier responses of the connection have been
 * sent.
 *
 *   AN1  The body is as long as its head declares, or the connection is broken off.
 */
import { STATUS_CODES } from 'node:http';
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import { fieldLine, lastChunk } from '../common/h1-fields.ts';
import type { Outbox } from '../common/outbox.ts';

/** The part of the caller's connection that a response uses while it is being sent. */
export interface AnswerChannel {
  readonly outbox: Outbox;
  /** Whether the caller reads trailers. */
  readonly takesTrailers: boolean;
  /**
   * Decides whether the connection ends after this response, and returns the header lines that the connection
   * adds, such as `date` and `connection`.
   * @param isLast whether the connection has to end
   * @param hasDate whether the response has a `date` header already
   */
  ownHeaders(isLast: boolean, hasDate: boolean): string;
  /** Is called when the response is complete. */
  onAnswered(): void;
  /** Closes the connection at once, without completing the response. */
  breakOff(): void;
}

export class Answer implements ByteSink {
  readonly #channel: AnswerChannel;
  readonly #status: number;
  readonly #headers: HeaderList;
  /** The body, if it was given whole. A streamed body is `#source` instead. */
  readonly #bytes: Uint8Array | undefined;
  #source: ByteSource | undefined;
  /** The bytes of the body that are still to come. It is infinite if the length is unknown. */
  #left = 0;
  #isChunked = false;
  #hasBody = true;
  #isOver = false;
  /** Whether only the end of the connection marks the end of the body, as for a stream in HTTP/1.0. */
  endsWithConnection = false;

  constructor(
    channel: AnswerChannel,
    status: number,
    headers: HeaderList,
    body: ByteSource | Uint8Array | undefined,
  ) {
    this.#channel = channel;
    this.#status = status;
    this.#headers = headers;
    this.#bytes = body instanceof Uint8Array ? body : undefined;
    this.#source = body instanceof Uint8Array ? undefined : body;
  }

  /** Sends the head, and the body as it comes. */
  begin(method: string, isHttp10: boolean): void {
    const { outbox } = this.#channel;
    outbox.add(this.#head(method, isHttp10));
    if (this.#source !== undefined) {
      // The head does not wait for the body's first byte.
      outbox.send();
      this.#source.start(this);
      return;
    }
    if (this.#bytes !== undefined && this.#hasBody) outbox.add(this.#bytes);
    this.#left = 0;
    this.end();
  }

  /**
   * Returns the text of the head, and chooses the framing of the body. Given headers about the framing or the
   * connection are replaced.
   */
  #head(method: string, isHttp10: boolean): string {
    const status = this.#status;
    let text = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n`;
    let length = this.#source === undefined ? (this.#bytes?.length ?? 0) : undefined;
    let hasDate = false;
    for (const [name, value] of this.#headers) {
      switch (name) {
        case 'connection':
        case 'keep-alive':
        case 'transfer-encoding':
          continue;
        case 'content-length':
          length = Number(value);
          continue;
        case 'date':
          hasDate = true;
      }
      text += fieldLine(name, value);
    }
    this.#hasBody = method !== 'HEAD' && status !== 204 && status !== 304;
    if (length !== undefined) {
      if (status !== 204) text += `content-length: ${length}\r\n`;
    } else if (this.#hasBody) {
      this.#isChunked = !isHttp10;
      this.endsWithConnection = isHttp10;
      if (this.#isChunked) text += 'transfer-encoding: chunked\r\n';
    }
    this.#left = length ?? Number.POSITIVE_INFINITY;
    return `${text}${this.#channel.ownHeaders(this.endsWithConnection, hasDate)}\r\n`;
  }

  /** Resumes the body, because the socket takes more. */
  resume(): void {
    if (!this.#isOver) this.#source?.resume();
  }

  /** Cancels the body, because the caller will not read it. */
  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#source?.cancel();
  }

  write(chunk: Uint8Array): boolean {
    if (this.#isOver) return false;
    if (!this.#hasBody || chunk.length === 0) return true;
    this.#left -= chunk.length;
    if (this.#left < 0) {
      this.#channel.breakOff();
      return false;
    }
    const { outbox } = this.#channel;
    if (this.#isChunked) outbox.add(`${chunk.length.toString(16)}\r\n`);
    outbox.add(chunk);
    if (this.#isChunked) outbox.add('\r\n');
    return outbox.send();
  }

  end(trailers?: Trailers): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#hasBody && Number.isFinite(this.#left) && this.#left > 0) return this.#channel.breakOff();
    const { outbox } = this.#channel;
    if (this.#isChunked)
      outbox.add(lastChunk(trailers !== undefined && this.#channel.takesTrailers ? trailers : undefined));
    outbox.send();
    this.#channel.onAnswered();
  }

  fail(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#channel.breakOff();
  }
}
