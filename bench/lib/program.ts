/** The common part of all benchmark programs: directory, clean-up, errors in one line, result files. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs, type ParseArgsConfig } from 'node:util';
import { replaceFile, writable } from '../../cluster/result-file.ts';
import { BatonError, explain, isBatonError } from '../../src/lib/errors.ts';

export interface Bench {
  readonly name: string;
  /** On the disk that is measured; removed at the end. */
  readonly directory: string;
  /** Progress, on stderr. */
  readonly say: (line: string) => void;
  /** Runs at the end in any case, in reverse order. */
  readonly atEnd: (close: () => Promise<void>) => void;
  /** Ctrl-C came: later errors are its consequence. */
  readonly isEnding: () => boolean;
}

/**
 * Runs a benchmark to its result; Ctrl-C stops its processes.
 * Exit code 0: it was measured, however slow; 1: a result was wrong, such as a failed request, or nothing
 * could be measured; 2: wrong usage.
 */
export async function runBench(name: string, measure: (bench: Bench) => Promise<boolean>): Promise<void> {
  const say = (line: string): void => void process.stderr.write(`${name}: ${line}\n`);
  let directory: string;
  try {
    directory = mkdtempSync(join(tmpdir(), `baton-${name.replaceAll(/\W/g, '-')}-`));
  } catch (error) {
    say(`${oneLine(error)} (set TMPDIR to a writable directory)`);
    process.exitCode = 1;
    return;
  }
  const closers: (() => Promise<void>)[] = [];
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => (closing ??= closeAll(closers, directory));
  // npm sends a second signal after the terminal's: the clean-up must still complete.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => void close().then(() => process.exit(130)));
  // The output was closed, as by `| head`: the cluster must still be stopped.
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', () => void close().then(() => process.exit(130)));
  try {
    const ok = await measure({
      name,
      directory,
      say,
      atEnd: (closer) => closers.unshift(closer),
      isEnding: () => closing !== undefined,
    });
    process.exitCode = ok ? 0 : 1;
  } catch (error) {
    // Errors after Ctrl-C are not reported.
    if (closing === undefined) say(oneLine(error));
    process.exitCode = isBatonError(error, 'invalid-argument') ? 2 : 1;
  } finally {
    await close();
  }
}

async function closeAll(closers: readonly (() => Promise<void>)[], directory: string): Promise<void> {
  for (const close of closers) await close().catch(() => undefined);
  rmSync(directory, { recursive: true, force: true });
}

function oneLine(error: unknown): string {
  const hint = isBatonError(error) && error.hint !== undefined ? ` (${error.hint})` : '';
  return `${explain(error).replaceAll(/\s+/g, ' ')}${hint}`;
}

/** @throws BatonError `invalid-argument` that lists the flags */
export function flagsOf<const T extends NonNullable<ParseArgsConfig['options']>>(
  options: T,
): ReturnType<typeof parseArgs<{ options: T }>>['values'] {
  try {
    return parseArgs({ options }).values;
  } catch (cause) {
    const flags = Object.keys(options).map((flag) => `--${flag}`);
    throw new BatonError('invalid-argument', 'unknown flag, or missing value', {
      cause,
      hint: `flags: ${flags.join(', ')}`,
    });
  }
}

/** @throws BatonError `invalid-argument` */
export function positive(flag: string, text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new BatonError('invalid-argument', `--${flag}: ${JSON.stringify(text)} is not a positive number`, {
    hint: `for example --${flag} 5`,
  });
}

/** @throws BatonError `invalid-argument` */
export function count(flag: string, text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new BatonError('invalid-argument', `--${flag}: ${JSON.stringify(text)} is not a positive integer`, {
    hint: `for example --${flag} 5`,
  });
}

/** @throws BatonError `invalid-argument` */
export function whole(flag: string, text: string): number {
  return text === '0' ? 0 : count(flag, text);
}

/** Where `--json` and `--svg` go. @throws BatonError `invalid-argument` before a long run, not after it */
export function resultFiles(flags: {
  readonly json?: string | undefined;
  readonly svg?: string | undefined;
}): {
  readonly json: string | undefined;
  readonly svg: string | undefined;
} {
  const [json, svg] = [writable('json', flags.json), writable('svg', flags.svg)];
  if (json === undefined || json !== svg) return { json, svg };
  throw new BatonError('invalid-argument', `--svg: ${json} is also the --json file`, {
    hint: 'choose another file',
  });
}

export function writeJson(file: string | undefined, result: object): void {
  if (file !== undefined) replaceFile(file, `${JSON.stringify(result, null, 2)}\n`);
}
