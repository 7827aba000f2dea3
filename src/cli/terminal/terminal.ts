/** Input and output of the command line, and the format of errors: one line with a hint. */
import { createInterface } from 'node:readline';
import { isatty } from 'node:tty';
import { explain, isBatonError } from '../../lib/errors.ts';
import { openScreen } from './live-screen.ts';
import { Ticker } from './ticker.ts';

export interface Screen {
  readonly columns: number;
  readonly rows?: number;
  readonly hasColor: boolean;
}

/** Tests use their own implementation. */
export interface Terminal {
  out(text: string | Uint8Array): void;
  err(text: string): void;
  /** Undefined: the input is not interactive. */
  readonly ask: ((question: string) => Promise<string>) | undefined;
  /** Undefined: the output goes to a pipe or a file. */
  readonly screen?: Screen | undefined;
  /** Undefined: the output cannot show a full-screen view. */
  readonly openScreen?: typeof openScreen | undefined;
  /** Undefined: long work prints no progress. */
  readonly ticker?: Ticker | undefined;
}

const ticker = new Ticker(isatty(2));

export const terminal: Terminal = {
  out: (text) => void process.stdout.write(text),
  err(text) {
    ticker.onOutput(text);
    process.stderr.write(text);
  },
  ticker,
  ask:
    isatty(0) && (process.env['CI'] ?? '') === ''
      ? (question) => ticker.paused(() => ask(question))
      : undefined,
  // A terminal without a size reports 0 columns.
  screen: isatty(1)
    ? {
        columns: process.stdout.columns || 100,
        rows: process.stdout.rows || 24,
        hasColor: process.stdout.hasColors(),
      }
    : undefined,
  openScreen: isatty(1) && process.env['TERM'] !== 'dumb' ? openScreen : undefined,
};

/** Control characters except the tab, and the characters that break lines or reorder text. */
const UNPRINTABLE = /[^\P{Cc}\t]|[\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Escapes one line of untrusted text, so that it cannot move the cursor or send commands to the terminal. */
export function printable(line: string): string {
  return line.replaceAll(UNPRINTABLE, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return code.length > 2 ? `\\u${code.padStart(4, '0')}` : `\\x${code.padStart(2, '0')}`;
  });
}

/** @returns the answer; empty if the input ends */
function ask(question: string): Promise<string> {
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise((resolve) => {
    lines.once('close', () => resolve(''));
    lines.question(question, (answer) => {
      resolve(answer);
      lines.close();
    });
  });
}

/**
 * One line with the message and, after a dash, the hint. The log of a failed start follows if there is one.
 */
export function renderError(error: unknown): string {
  const text = printable(explain(error).replaceAll(/\s*\n\s*/g, ' '));
  if (!isBatonError(error)) return `baton: ${text}\n`;
  const hint = error.hint === undefined ? '' : ` — ${error.hint}`;
  const log =
    typeof error.fields['log'] === 'string' && error.fields['log'] !== ''
      ? `\n${error.fields['log'].trimEnd().split(/\r?\n/).map(printable).join('\n')}`
      : '';
  return `baton: ${text}${hint}${log}\n`;
}
