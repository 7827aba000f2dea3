/**
 * The command line with bytes as its input, or at a terminal; and the checks of `baton run` that hold for
 * every kind of sandbox.
 */
import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { buffer, text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';

const TERMINAL = fileURLToPath(new URL('../fixtures/terminal.py', import.meta.url));
/** More than a worker buffers, with every value of a byte. */
const BYTES = createHash('shake128', { outputLength: 3_000_000 }).update('input').digest();

/** It waits for a text, and then acts. */
interface Step {
  readonly after: string;
  readonly keys?: string;
  readonly size?: readonly [rows: number, columns: number];
}

interface Session {
  readonly code: number;
  readonly output: string;
  readonly stepsLeft: number;
  /** The terminal has its earlier settings. */
  readonly isRestored: boolean;
}

export async function atTerminal(args: readonly string[], steps: readonly Step[]): Promise<Session> {
  const argv = [TERMINAL, JSON.stringify(steps), process.execPath, '--no-warnings', batonProgram(), ...args];
  const { stdout } = await promisify(execFile)('python3', argv);
  return JSON.parse(stdout) as Session;
}

/** @param run the arguments before `--` */
export async function assertUnchangedBytes(run: readonly string[]): Promise<void> {
  const script = 'binmode STDIN; print while read STDIN, $_, 65536; print STDERR "a warning"; exit 3';
  const child = spawn(process.execPath, [
    '--no-warnings',
    batonProgram(),
    ...run,
    '--',
    'perl',
    '-e',
    script,
  ]);
  // A refused command reads no input, and the comparison below reports its error.
  child.stdin.on('error', () => undefined).end(BYTES);
  const [stdout, stderr] = await Promise.all([buffer(child.stdout), text(child.stderr), once(child, 'exit')]);
  expect({ code: child.exitCode, stderr, isSame: stdout.equals(BYTES) }).toEqual({
    code: 3,
    stderr: 'a warning',
    isSame: true,
  });
}

/** The sandbox needs `sh`, `stty` and `sleep`. @param run arguments that open a shell */
export async function assertTerminal(run: readonly string[]): Promise<void> {
  // The echo of a line has its quotes, so only the line's output matches the next step.
  const session = await atTerminal(run, [
    // Typed before the prompt, which differs between shells and users.
    { after: '', keys: 'echo "$TERM" $(stty size)\r' },
    { after: 'xterm 30 111', size: [40, 77] },
    { after: '', keys: `until [ "$(stty size)" = '40 77' ]; do sleep 0.1; done; echo re''sized\r` },
    { after: 'resized', keys: `PS1='rea''dy>'; sh -c 'echo as""leep; exec sleep 600'\r` },
    { after: 'asleep', keys: '\u0003' },
    { after: 'ready>', keys: 'exit $(($? - 123))\r' },
  ]);
  // 130 after SIGINT.
  expect(session, session.output).toMatchObject({ code: 7, stepsLeft: 0, isRestored: true });
  expect(session.output, 'the echo of the last line').toContain('123))');
}
