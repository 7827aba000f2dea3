/** Runs skopeo and umoci, which pull images and unpack them. */
import { execFile, type ExecFileException } from 'node:child_process';
import { BatonError } from '../../lib/errors.ts';
import { toolMissing } from '../../images/skopeo.ts';

const MAX_OUTPUT = 1_048_576;
/** The status of setpriv for a program that is not installed. */
const NOT_FOUND = 127;

export interface ToolOptions {
  readonly cwd: string;
  readonly signal: AbortSignal;
  /** While no start waits for the image, tools get a low priority. */
  readonly isBackground?: () => boolean;
}

/**
 * @returns whether it ended well, and what it wrote.
 * @throws BatonError `unavailable` where it is not installed
 */
export function runTool(
  program: string,
  words: readonly string[],
  { cwd, signal, isBackground }: ToolOptions,
): Promise<{ readonly ok: boolean; readonly stdout: string; readonly stderr: string }> {
  return new Promise((resolve, reject) => {
    const done = (error: ExecFileException | null, stdout: string, stderr: string): void => {
      if (error?.code === 'ENOENT')
        reject(new BatonError('unavailable', 'images need setpriv, of util-linux'));
      else if (error?.code === NOT_FOUND) reject(toolMissing(program));
      else resolve({ ok: error === null, stdout, stderr: stderr === '' ? (error?.message ?? '') : stderr });
    };
    // The kernel ends the tool when the worker is killed.
    const tied = ['--pdeathsig', 'KILL', ...(isBackground?.() === true ? ['nice'] : []), program, ...words];
    execFile('setpriv', tied, { cwd, signal, killSignal: 'SIGKILL', maxBuffer: MAX_OUTPUT }, done);
  });
}

export async function outputOf(
  program: string,
  words: readonly string[],
  tool: ToolOptions,
): Promise<string> {
  const { ok, stdout, stderr } = await runTool(program, words, tool);
  if (ok) return stdout;
  throw new BatonError('io', 'the image cannot be stored', {
    cause: new Error(stderr.trim().split('\n')[0]),
  });
}

/** In bytes. */
export async function diskUsage(directory: string, tool: ToolOptions): Promise<number> {
  return Number.parseInt(await outputOf('du', ['--summarize', '--block-size=1', directory], tool), 10);
}
