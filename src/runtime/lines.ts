/**
 * Output of sandboxes, cut into lines. The last lines are kept to explain why a sandbox ended. Both are
 * bounded in bytes.
 */
import { StringDecoder } from 'node:string_decoder';
import type { Readable } from 'node:stream';
import { limits } from '../lib/limits.ts';
import { shortened } from '../lib/text.ts';
import { Buffer, setImmediate } from './node-globals.ts';

export function eachLine(
  stream: Readable,
  onLine: (text: string) => void,
  maxBytes: number = limits.logLineBytes,
): void {
  const lines = new Lines((text) => onLine(text), maxBytes, false);
  eachText(
    stream,
    (text) => lines.add(text),
    () => lines.end(),
  );
}

/**
 * In the output of a shim, what stands between them belongs to stderr: one pipe for both keeps the order of
 * lines.
 */
export const STDERR_BEGINS = '\x0e';
export const STDERR_ENDS = '\x0f';
// oxlint-disable-next-line no-control-regex
const MARKS = /([\x0e\x0f])/;
/**
 * A line of a shim may have a call id, and a `traceparent` after a space, between two of these: at its start,
 * unless a child process has left a line open.
 */
export const CALL_MARK = '\x10';
// oxlint-disable-next-line no-control-regex
const MARKED_CALL = /\x10([\w.:-]{1,128})(?: ([\da-f-]{55}))?\x10/;

export function eachLineOfShim(
  stdout: Readable,
  onLine: (stream: 'stdout' | 'stderr', text: string, callId?: string, traceparent?: string) => void,
): void {
  const out = new Lines(
    (text, mark) => onLine('stdout', text, mark?.[1], mark?.[2]),
    limits.logLineBytes,
    true,
  );
  const err = new Lines(
    (text, mark) => onLine('stderr', text, mark?.[1], mark?.[2]),
    limits.logLineBytes,
    true,
  );
  let current = out;
  const add = (text: string): void => {
    for (const part of text.split(MARKS)) {
      if (part === STDERR_BEGINS) current = err;
      else if (part === STDERR_ENDS) current = out;
      else current.add(part);
    }
  };
  eachText(stdout, add, () => {
    out.end();
    err.end();
  });
}

/**
 * One chunk per sandbox is read in a turn of the event loop, so that one that writes a lot delays only
 * itself.
 */
function eachText(stream: Readable, onText: (text: string) => void, onEnd: () => void): void {
  const decoder = new StringDecoder('utf8');
  stream.on('data', (chunk: Buffer) => {
    stream.pause();
    setImmediate(() => {
      // Without a listener the rest is not read.
      if (stream.listenerCount('data') > 0) stream.resume();
    });
    onText(decoder.write(chunk));
  });
  stream.on('end', onEnd);
  stream.on('error', () => undefined);
}

/** @param mark a match of `MARKED_CALL` */
type OnLine = (text: string, mark: RegExpExecArray | undefined) => void;

/**
 * Ends a piece of a line that goes on, and begins the next one. It is part of the text, so every reader and
 * export shows it.
 */
export const SPLIT_MARK = '[…]';
const SPLIT_MARK_BYTES = Buffer.byteLength(SPLIT_MARK);

/** A line that is too long is passed on in marked pieces at once. */
class Lines {
  readonly #onLine: OnLine;
  readonly #maxBytes: number;
  readonly #hasCallIds: boolean;
  #rest = '';
  /** Of the current line. */
  #mark: RegExpExecArray | undefined;

  constructor(onLine: OnLine, maxBytes: number, hasCallIds: boolean) {
    this.#onLine = onLine;
    this.#maxBytes = maxBytes;
    this.#hasCallIds = hasCallIds;
  }

  add(text: string): void {
    const lines = (this.#rest + text).split('\n');
    const open = lines.pop() ?? '';
    for (const line of lines) {
      const last = this.#inPieces(line);
      this.#onLine(last, this.#mark);
      this.#mark = undefined;
    }
    this.#rest = this.#inPieces(open);
  }

  end(): void {
    if (this.#rest !== '') this.#onLine(this.#rest, this.#mark);
    this.#rest = '';
  }

  /** @returns the rest, which fits */
  #inPieces(text: string): string {
    const marked = this.#hasCallIds ? MARKED_CALL.exec(text) : null;
    this.#mark = marked ?? this.#mark;
    let left =
      marked === null ? text : text.slice(0, marked.index) + text.slice(marked.index + marked[0].length);
    while (Buffer.byteLength(left) > this.#maxBytes) {
      const piece = fitting(left, this.#maxBytes - SPLIT_MARK_BYTES);
      this.#onLine(piece + SPLIT_MARK, this.#mark);
      left = SPLIT_MARK + left.slice(piece.length);
    }
    return left;
  }
}

/** The longest prefix within that many bytes that splits no character. */
function fitting(text: string, maxBytes: number): string {
  let end = Math.min(text.length, maxBytes);
  while (end > 1 && Buffer.byteLength(text.slice(0, end)) > maxBytes) end -= Math.max(1, end >> 4);
  const last = text.charCodeAt(end - 1);
  const splitsPair = end > 1 && last >= 0xd800 && last <= 0xdbff;
  return text.slice(0, splitsPair ? end - 1 : end);
}

/** One long line must not push out the others. */
const TAIL_LINE_CHARS = 4_000;

/** The last lines of one sandbox. */
export class Tail {
  readonly #lines: string[] = [];
  #bytes = 0;

  add(text: string): void {
    const line = shortened(text, TAIL_LINE_CHARS);
    this.#lines.push(line);
    this.#bytes += Buffer.byteLength(line) + 1;
    while (this.#lines.length > limits.exitLogLines || this.#bytes > limits.exitLogBytes) {
      this.#bytes -= Buffer.byteLength(this.#lines.shift() ?? '') + 1;
    }
  }

  toString(): string {
    return this.#lines.join('\n');
  }
}
