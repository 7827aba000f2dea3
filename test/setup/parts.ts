/** The parts of a long test command: `--list`, `--only` and `--failed`, and the file that keeps each part's last result. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { packageRoot } from '../../cluster/package-root.ts';
import type { Flags } from './flags.ts';

export const PART_FLAGS = {
  list: { type: 'boolean' },
  only: { type: 'string' },
  failed: { type: 'boolean' },
} as const;

interface Choice {
  readonly only?: string | undefined;
  readonly failed?: boolean | undefined;
}

/** `unfinished`: a run selected the part, and was interrupted before its result. */
interface Result {
  readonly state: 'passed' | 'FAILED' | 'unfinished';
  readonly seconds?: number;
}

export const resultsFile = (name: string): string => join(packageRoot(), '.test-results', `${name}.json`);

export class Parts {
  readonly #all: readonly string[];
  readonly #file: string;
  readonly #print: (text: string) => void;

  constructor(all: readonly string[], file: string, print: (text: string) => void) {
    this.#all = all;
    this.#file = file;
    this.#print = print;
  }

  /** A name in `--only` also selects the parts below it: `chaos` selects `chaos/blackout`. */
  choose({ only, failed }: Choice, flags: Flags): readonly string[] {
    const isIn = (part: string, name: string): boolean => part === name || part.startsWith(`${name}/`);
    const names = only?.split(',') ?? this.#all;
    const unknown = names.find((name) => !this.#all.some((part) => isIn(part, name)));
    if (unknown !== undefined)
      flags.refuse(`--only: no part ${JSON.stringify(unknown)} — --list names the parts`);
    const named = this.#all.filter((part) => names.some((name) => isIn(part, name)));
    if (failed !== true) return named;
    const results = this.#read();
    if (!named.some((part) => part in results))
      flags.refuse('--failed: these parts have not run in this checkout — omit the flag');
    return named.filter((part) => part in results && results[part]?.state !== 'passed');
  }

  /** Prints each part with its last result. */
  list(parts: readonly string[]): void {
    const results = this.#read();
    const width = Math.max(0, ...parts.map((part) => part.length));
    for (const part of parts) this.#print(`${part.padEnd(width)}  ${resultText(results[part])}\n`);
  }

  /** Continues after a failed part. @returns whether all passed */
  async run(
    parts: readonly string[],
    passes: (part: string) => Promise<boolean>,
    signal: AbortSignal,
  ): Promise<boolean> {
    for (const part of parts) this.#record(part, { state: 'unfinished' });
    for (const [index, part] of parts.entries()) {
      if (signal.aborted) break;
      this.#print(`${part} (${index + 1} of ${parts.length})\n`);
      const beganMs = performance.now();
      const hasPassed = await passes(part);
      if (signal.aborted) break;
      const seconds = Math.round((performance.now() - beganMs) / 1_000);
      const result: Result = { state: hasPassed ? 'passed' : 'FAILED', seconds };
      this.#record(part, result);
      this.#print(`${part}: ${resultText(result)}\n`);
    }
    const results = this.#read();
    const left = parts.filter((part) => results[part]?.state !== 'passed');
    this.#print(
      `\n${parts.length - left.length} of ${parts.length} parts passed${left.length > 0 ? '; --failed repeats these:' : ''}\n`,
    );
    this.list(left);
    return left.length === 0;
  }

  #read(): Readonly<Record<string, Result>> {
    return existsSync(this.#file)
      ? (JSON.parse(readFileSync(this.#file, 'utf8')) as Record<string, Result>)
      : {};
  }

  /** Reads the file again, because another run may work on other parts. */
  #record(part: string, result: Result): void {
    mkdirSync(dirname(this.#file), { recursive: true });
    writeFileSync(this.#file, `${JSON.stringify({ ...this.#read(), [part]: result }, undefined, 2)}\n`);
  }
}

function resultText(result: Result | undefined): string {
  if (result === undefined) return 'not run';
  return result.seconds === undefined ? result.state : `${result.state} in ${result.seconds} s`;
}
