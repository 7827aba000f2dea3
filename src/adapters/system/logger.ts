/** Structured logs, one JSON object a line, through pino. */
import { write, writeSync } from 'node:fs';
import { pino, type DestinationStream, type Logger as Pino } from 'pino';
import type { Logger } from '../../ports/system.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent';

const STDOUT = 1;
const RETRY_MS = 100;
/** Lines are written together up to about this size, so that little is unwritten when a process exits. */
const PIECE_CHARACTERS = 16_384;
/** Most pieces that wait to be written; further ones are dropped. */
const MOST_PIECES = 256;
/** How long an exiting process waits for a slow reader. */
const LAST_WORDS_MS = 1_000;

/**
 * Standard output without blocking. pino's own destination ends the process when a disk is full, or keeps it
 * from exiting. Here a failed write is repeated, and its lines are lost when the process exits.
 */
class StandardOutput implements DestinationStream {
  /** Each piece has complete lines. */
  readonly #pieces: string[] = [];
  /** The unwritten rest of the current piece. */
  #rest: Buffer = Buffer.alloc(0);
  #state: 'idle' | 'writing' | 'refused' = 'idle';

  constructor() {
    process.once('exit', () => this.#finish());
  }

  write(line: string): void {
    const last = this.#pieces.at(-1);
    if (last !== undefined && last.length < PIECE_CHARACTERS) this.#pieces.splice(-1, 1, last + line);
    else if (this.#pieces.length < MOST_PIECES) this.#pieces.push(line);
    if (this.#state === 'idle') this.#next();
  }

  #next(): void {
    if (this.#rest.length === 0) this.#rest = Buffer.from(this.#pieces.shift() ?? '');
    this.#state = this.#rest.length === 0 ? 'idle' : 'writing';
    if (this.#state === 'idle') return;
    write(STDOUT, this.#rest, (error, written) => {
      if (error === null) {
        this.#rest = this.#rest.subarray(written);
        return this.#next();
      }
      this.#state = 'refused';
      setTimeout(() => this.#next(), RETRY_MS).unref();
    });
  }

  #finish(): void {
    // A write that has begun completes without the event loop.
    const rest = this.#state === 'writing' ? [] : [this.#rest];
    let last = Buffer.concat([...rest, Buffer.from(this.#pieces.join(''))]);
    const deadline = performance.now() + LAST_WORDS_MS;
    while (last.length > 0) {
      try {
        last = last.subarray(writeSync(STDOUT, last));
      } catch (error) {
        // A full pipe accepts more soon; a full disk does not.
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN' || performance.now() > deadline) return;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
      }
    }
  }
}

function wrap(target: Pino): Logger {
  return {
    debug: (fields, message) => target.debug(fields, message),
    info: (fields, message) => target.info(fields, message),
    warn: (fields, message) => target.warn(fields, message),
    error: (fields, message) => target.error(fields, message),
    child: (fields) => wrap(target.child(fields)),
  };
}

export function systemLogger(level: LogLevel, fields: Readonly<Record<string, unknown>> = {}): Logger {
  const options = {
    level,
    base: fields,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
  };
  const target = pino(options, new StandardOutput());
  return wrap(target);
}
