/**
 * Splits the head of an HTTP/1 message into its start line and headers, however the bytes arrive. The same
 * parser reads requests (caller-connection.ts), responses (h1-connection.ts) and trailers (h1-chunks.ts).
 *
 * Callers and sandboxes may be hostile, so anything that could be read in two ways is an error. Lines must
 * end in CRLF, and folded lines, a space before the colon and control characters are rejected (RFC 9112,
 * sections 2.2 and 5). Only the empty line after a response's headers may lack its CR, as section 2.2 allows:
 * gunicorn ends the heads of its own errors so on Python 3.14 and later.
 */
import { limits } from '../../lib/limits.ts';

/**
 * The responses with which the listener itself rejects a request. A code that is no `ErrorReason`
 * (data-plane/http/answers.ts) has its text for docs/reference/errors.md here.
 */
export const REFUSALS = {
  badRequest: { status: 400, reason: 'bad-request' },
  tooSlow: { status: 408, reason: 'request-timeout' },
  chunkLineTooLong: { status: 413, reason: 'too-large' },
  expectation: { status: 417, reason: 'unsupported' },
  /**
   * The request exceeds the [limit](limits.md#requests) on header size or count.
   * @retry No.
   * @remedy Send fewer or smaller headers, or move the data into the body.
   */
  headersTooLarge: { status: 431, reason: 'headers-too-large' },
  method: { status: 501, reason: 'unsupported' },
  version: { status: 505, reason: 'unsupported' },
} as const;

export type ErrorAnswer = (typeof REFUSALS)[keyof typeof REFUSALS];

/** The peer sent something that is not HTTP, or not allowed here. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError';
  readonly answer: ErrorAnswer;

  constructor(message: string, answer: ErrorAnswer = REFUSALS.badRequest) {
    super(message);
    this.answer = answer;
  }
}

export interface Head {
  /** The request line or the status line; empty for trailers. */
  readonly startLine: string;
  /** The headers in their order of arrival. Names are in lower case, and bytes are decoded as latin1. */
  readonly headers: [name: string, value: string][];
}

const TOKEN = 1;
const TEXT = 2;
/** The flags of each byte: `TOKEN` if a name may contain it, and `TEXT` if a value or the start line may. */
const KINDS = new Uint8Array(256);
for (let byte = 0; byte < 256; byte++) {
  const inToken = /[!#$%&'*+\-.^_`|~0-9A-Za-z]/.test(String.fromCharCode(byte));
  const inText = byte === 0x09 || (byte >= 0x20 && byte !== 0x7f);
  KINDS[byte] = (inToken ? TOKEN : 0) | (inText ? TEXT : 0);
}

const isToken = (byte: number): boolean => ((KINDS[byte] ?? 0) & TOKEN) !== 0;
/** Whether the byte may stand in a value, or in an extension of a chunk. */
export const isText = (byte: number): boolean => ((KINDS[byte] ?? 0) & TEXT) !== 0;

export const CR = 0x0d;
export const LF = 0x0a;
const TAB = 0x09;
const SPACE = 0x20;
const COLON = 0x3a;

/**
 * The parser's states. They are numbers, because they are compared for every piece of a line. `BEFORE` skips
 * empty lines, `LINE` reads the start line or a value, and a state that ends in `_LF` expects a line feed.
 */
const BEFORE = 0;
const BEFORE_LF = 1;
const LINE = 2;
const LINE_LF = 3;
const NAME_START = 4;
const NAME = 5;
const LAST_LF = 6;
const DONE = 7;

export class HeadParser {
  /** The state in which each message begins. */
  readonly #first: number;
  /** The number of `#marks` that are preset when a message begins. */
  readonly #firstMarks: number;
  #state: number;
  #text = '';
  #size = 0;
  /**
   * The marks are positions in the text: the start and end of the start line, then the colon and the end of
   * each header line. Trailers have no start line, and its end at -2 makes their first name begin at 0.
   */
  readonly #marks: number[] = [0, -2];
  #markCount: number;

  /** Empty lines before a request are skipped (RFC 9112, section 2.2). */
  constructor(kind: 'request' | 'response' | 'trailers') {
    this.#first = kind === 'request' ? BEFORE : kind === 'response' ? LINE : NAME_START;
    this.#firstMarks = kind === 'request' ? 0 : kind === 'response' ? 1 : 2;
    this.#state = this.#first;
    this.#markCount = this.#firstMarks;
  }

  get isComplete(): boolean {
    return this.#state === DONE;
  }

  /** Whether the first line of a head has begun, and the head has not been taken yet. */
  get isBegun(): boolean {
    return this.#state > BEFORE_LF && this.#size > 0;
  }

  /**
   * Reads bytes until the head is complete.
   * @returns the index after the head if it is complete, and otherwise the length of `bytes`
   * @throws ProtocolError
   */
  read(bytes: Buffer, from: number): number {
    const offset = this.#size - from;
    let at = from;
    while (at < bytes.length && this.#state !== DONE) {
      if (this.#state === LINE) {
        while (at < bytes.length && isText(bytes[at] ?? 0)) at++;
        if (at < bytes.length) this.#endPart(CR, bytes[at], at++ + offset, LINE_LF);
      } else if (this.#state === NAME) {
        while (at < bytes.length && isToken(bytes[at] ?? 0)) at++;
        if (at < bytes.length) this.#endPart(COLON, bytes[at], at++ + offset, LINE);
      } else if (this.#onEdge(bytes[at] ?? 0, at + offset)) at++;
    }
    this.#size = at + offset;
    if (this.#size > limits.requestHeaderBytes)
      throw new ProtocolError(
        `the headers are larger than ${limits.requestHeaderBytes} bytes`,
        REFUSALS.headersTooLarge,
      );
    this.#text += bytes.toString('latin1', from, at);
    return at;
  }

  /** Returns the complete head, and makes the parser ready for the next one. */
  take(): Head {
    const text = this.#text;
    const marks = this.#marks;
    const count = this.#markCount;
    const headers: [string, string][] = [];
    for (let mark = 2; mark < count; mark += 2) {
      const colon = marks[mark] ?? 0;
      const name = text.slice((marks[mark - 1] ?? 0) + 2, colon).toLowerCase();
      headers.push([name, withoutPadding(text, colon + 1, marks[mark + 1] ?? 0)]);
    }
    const startLine = text.slice(marks[0], Math.max(0, marks[1] ?? 0));
    this.#text = '';
    this.#size = 0;
    this.#state = this.#first;
    this.#markCount = this.#firstMarks;
    return { startLine, headers };
  }

  /** Ends a name or a line at `position`, where the byte must be `wanted`, and moves to the state `next`. */
  #endPart(wanted: number, byte: number | undefined, position: number, next: number): void {
    if (byte !== wanted) throw new ProtocolError(this.#fault(byte ?? 0));
    this.#marks[this.#markCount++] = position;
    this.#state = next;
  }

  /** Handles a byte at the beginning or end of a line. Returns whether it has consumed the byte. */
  #onEdge(byte: number, position: number): boolean {
    switch (this.#state) {
      case BEFORE:
        if (byte === CR) this.#state = BEFORE_LF;
        else {
          this.#marks[this.#markCount++] = position;
          this.#state = LINE;
          return false;
        }
        return true;
      case NAME_START:
        if (byte === CR) this.#state = LAST_LF;
        else if (byte === LF && this.#first === LINE) this.#state = DONE;
        else {
          if (byte === SPACE || byte === TAB) throw new ProtocolError('a header line is folded');
          if (byte === COLON) throw new ProtocolError('a header without a name');
          if (this.#markCount >= 2 + 2 * limits.requestHeaderCount)
            throw new ProtocolError(
              `more than ${limits.requestHeaderCount} headers`,
              REFUSALS.headersTooLarge,
            );
          this.#state = NAME;
          return false;
        }
        return true;
      default:
        if (byte !== LF) throw new ProtocolError('a carriage return without a line feed');
        this.#state = this.#state === BEFORE_LF ? BEFORE : this.#state === LINE_LF ? NAME_START : DONE;
        return true;
    }
  }

  /** Returns the error message for a byte that is not allowed in the current name or line. */
  #fault(byte: number): string {
    if (byte === LF) return 'a line feed without a carriage return';
    if (this.#state === NAME)
      return byte === SPACE || byte === TAB ? 'a space in a header name' : 'malformed header name';
    return this.#markCount < 2 ? 'a control character in the first line' : 'a control character in a header';
  }
}

/**
 * Removes spaces and tabs at both ends. `trim()` would also remove 0xA0, which may be the last byte of a
 * UTF-8 character.
 */
function withoutPadding(text: string, from: number, to: number): string {
  let start = from;
  let end = to;
  while (start < end && isPadding(text.charCodeAt(start))) start++;
  while (end > start && isPadding(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}

function isPadding(code: number): boolean {
  return code === SPACE || code === TAB;
}
