/** Connects this process' input and output to a run. The bytes pass unchanged, as with ssh. */
import { spawnSync } from 'node:child_process';
import { Socket } from 'node:net';
import { PassThrough, type Writable } from 'node:stream';
import { isatty } from 'node:tty';
import type { ApiClient, ReadRunReply, Run, RunEnd, TerminalSize } from '../../api/client/client.ts';
import { readToEnd, resize, writeAll } from '../../api/client/run-streams.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';

export const hasTerminal = (): boolean => isatty(0) && isatty(1);

/** A terminal without a size reports 0. */
export const terminalSize = (): TerminalSize => ({
  columns: process.stdout.columns || 80,
  rows: process.stdout.rows || 24,
});

export interface Attachment {
  readonly isTerminal: boolean;
  /** Ends the run, because its output has no reader any more. */
  readonly onClosedOutput: () => void;
}

/** @throws BatonError if output was lost, or the outcome is unknown */
export async function attach(
  client: ApiClient,
  run: Run,
  { isTerminal, onClosedOutput }: Attachment,
): Promise<RunEnd> {
  const { stdin, stdout, stderr } = process;
  const done = new AbortController();
  let resizing = Promise.resolve();
  // In order, so that the last size holds.
  const onResize = (): void => {
    resizing = resizing.then(() => resize(client, run, terminalSize(), done.signal)).catch(() => undefined);
  };
  if (isTerminal) {
    stdin.setRawMode(true);
    // Node's raw mode still turns \n into \r\n, which the command's terminal has done. Leaving the mode
    // restores this too.
    spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] });
    stdout.on('resize', onResize);
  }
  // The program's own listener would exit at once, and leave the command running.
  stdout.removeAllListeners('error').on('error', () => undefined);
  let isClosed = false;
  const show = async ({ output, skipped }: ReadRunReply): Promise<void> => {
    if (skipped > 0)
      throw new BatonError(
        'timeout',
        `${run.id} has discarded its output, because this client was away for over a minute`,
      );
    for (const { stderr: isError, data } of output) {
      const error = isClosed && !isError ? undefined : await write(isError ? stderr : stdout, data);
      if (!error || isError) continue;
      isClosed = true;
      onClosedOutput();
      if ((error as NodeJS.ErrnoException).code !== 'EPIPE')
        throw new BatonError('io', 'cannot write the complete output', { cause: error });
    }
  };
  // Input that arrives during a call goes into the next one together.
  const input = stdin.pipe(new PassThrough({ highWaterMark: limits.runChunkBytes }));
  const failed = new Promise<never>((_resolve, reject) => {
    stdin.on('error', (cause) => reject(new BatonError('io', 'cannot read the input', { cause })));
    writeAll(client, run, input, done.signal).catch(reject);
  });
  try {
    return await Promise.race([readToEnd(client, run, show), failed]);
  } finally {
    done.abort();
    stdout.off('resize', onResize);
    if (isTerminal) stdin.setRawMode(false);
    stdin.unpipe(input);
    // The stream of a file would close descriptor 0, and Node aborts when it closes the next file with that
    // number.
    if (stdin instanceof Socket) stdin.destroy();
  }
}

function write(stream: Writable, data: Uint8Array): Promise<Error | null | undefined> {
  return new Promise((resolve) => stream.write(data, resolve));
}
