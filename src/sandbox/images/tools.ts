/** Runs skopeo and umoci, which pull images and unpack them. */
import { execFile, type ExecFileException } from 'node:child_process';
import { BatonError } from '../../lib/errors.ts';
import { toolMissing } from './skopeo.ts';

const MAX_OUTPUT = 1_048_576;
/** The status of setpriv for a program that is not installed. */
const NOT_FOUND = 127;

export interface ToolOptions {
  readonly cwd: string;
  readonly signal: AbortSignal;
}

/** @returns whether it ended well, and what it wrote. @throws BatonError `unavailable` where it is not installed */
export function runTool(
  program: string,
  words: readonly string[],
  { cwd, signal }: ToolOptions,
): Promise<{ readonly ok: boolean; readonly stdout: string; readonly stderr: string }> {
  return new Promise((resolve, reject) => {
    const done = (error: ExecFileException | null, stdout: string, stderr: string): void => {
      if (error?.code === 'ENOENT')
        reject(new BatonError('unavailable', 'images need setpriv, of util-linux'));
      else if (error?.code === NOT_FOUND) reject(toolMissing(program));
      else resolve({ ok: error === null, stdout, stderr: stderr === '' ? (error?.message ?? '') : stderr });
    };
    // The kernel ends the tool when the worker is killed.
    const tied = ['--pdeathsig', 'KILL', program, ...words];
    execFile('setpriv', tied, { cwd, signal, killSignal: 'SIGKILL', maxBuffer: MAX_OUTPUT }, done);
  });
}
