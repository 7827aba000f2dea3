/**
 * Decodes the chunked transfer coding of HTTP/1.1 (RFC 9112, section 7.1), for request bodies (upload.ts) and
 * response bodies (h1-connection.ts). It is a strict state machine that accepts its input split at any byte,
 * and yields slices of it without copying.
 */
import { limits } from '../../lib/limits.ts';
import type { Trailers } from '../../ports/byte-stream.ts';
import { passableTrailers } from './h1-fields.ts';
import { CR, HeadParser, isText, LF, ProtocolError, REFUSALS } from './h1-head.ts';

const SEMICOLON = 0x3b;

/**
 * The part of the coding that comes next. A state that ends in `-cr` or `-lf` expects a carriage return or a
 * line feed.
 */
type State = 'size' | 'extension' | 'size-lf' | 'data' | 'data-cr' | 'data-lf' | 'trailers' | 'done';

export class ChunkedDecoder {
  #state: State = 'size';
  /**
   * The bytes of the current chunk that are still to come. While the size line is read, it is the size so
   * far.
   */
  #left = 0;
  /** The length so far of the line with the chunk's size and extensions. */
  #lineBytes = 0;
  #trailerParser: HeadParser | undefined = undefined;
  /** The trailers that may be forwarded. They are known once `done` is true. */
  trailers: Trailers | undefined = undefined;

  get done(): boolean {
    return this.#state === 'done';
  }

  /**
   * Passes every slice of payload to `emit`. Chunk extensions are checked and dropped.
   * @returns the index after the last byte that was read, which is before the end only if the message is
   * complete
   * @throws ProtocolError
   */
  read(bytes: Buffer, from: number, emit: (slice: Buffer) => void): number {
    let at = from;
    while (at < bytes.length && this.#state !== 'done') {
      if (this.#state === 'data') {
        const end = Math.min(bytes.length, at + this.#left);
        this.#left -= end - at;
        if (this.#left === 0) this.#state = 'data-cr';
        emit(bytes.subarray(at, end));
        at = end;
      } else if (this.#state === 'trailers') at = this.#readTrailers(bytes, at);
      else this.#readByte(bytes[at++] ?? 0);
    }
    return at;
  }

  #readByte(byte: number): void {
    switch (this.#state) {
      case 'size':
        return this.#readSize(byte);
      case 'extension':
        this.#countLine();
        if (byte === CR) this.#state = 'size-lf';
        else if (!isText(byte)) throw new ProtocolError('a control character in a chunk extension');
        return;
      case 'size-lf':
        if (byte !== LF) throw new ProtocolError('a chunk size without its line feed');
        this.#state = this.#left === 0 ? 'trailers' : 'data';
        this.#lineBytes = 0;
        return;
      case 'data-cr':
        if (byte !== CR) throw new ProtocolError('chunk length does not match its declared size');
        this.#state = 'data-lf';
        return;
      default:
        if (byte !== LF) throw new ProtocolError('a chunk without its line feed');
        this.#state = 'size';
    }
  }

  #readSize(byte: number): void {
    const digit = hexDigit(byte);
    if (digit !== -1) {
      this.#left = this.#left * 16 + digit;
      if (this.#left > Number.MAX_SAFE_INTEGER) throw new ProtocolError('chunk size too large');
    } else if (this.#lineBytes === 0) throw new ProtocolError('malformed chunk size');
    else if (byte === CR) this.#state = 'size-lf';
    else if (byte === SEMICOLON) this.#state = 'extension';
    else throw new ProtocolError('malformed chunk size');
    this.#countLine();
  }

  #countLine(): void {
    if (++this.#lineBytes > limits.chunkLineBytes)
      throw new ProtocolError('chunk size line too long', REFUSALS.chunkLineTooLong);
  }

  #readTrailers(bytes: Buffer, from: number): number {
    const parser = (this.#trailerParser ??= new HeadParser('trailers'));
    const at = parser.read(bytes, from);
    if (!parser.isComplete) return at;
    const { headers } = parser.take();
    for (const [name] of headers) {
      // A recipient that merges trailers into the head would frame the message anew (RFC 9110, section
      // 6.5.1).
      if (name === 'transfer-encoding' || name === 'content-length')
        throw new ProtocolError(`${name} in a trailer`);
    }
    if (headers.length > 0) this.trailers = passableTrailers(headers);
    this.#state = 'done';
    return at;
  }
}

/** Returns the value of a hexadecimal digit, or -1 for any other byte. */
function hexDigit(byte: number): number {
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}
