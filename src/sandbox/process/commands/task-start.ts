/** Starts the command of a task (core/model/task.ts) in its place, and gives an attached one its streams. */
import { PassThrough, Readable } from 'node:stream';
import type { Task } from '../../../core/model/task.ts';
import { BatonError } from '../../../lib/errors.ts';
import type { StartRequest, TaskStreams } from '../../../ports/sandbox-driver.ts';
import type { Place, Places, SandboxProcess } from '../place.ts';
import { taskCommand } from './task-command.ts';
import { Terminal } from './terminal.ts';

const END_OF_FILE = 0x04;
const NEWLINE = 0x0a;

export interface StartedTask {
  readonly child: SandboxProcess;
  /** Undefined: its output goes to the logs. */
  readonly streams: TaskStreams | undefined;
}

interface TaskOptions {
  /** As in the driver's options. */
  readonly mergesOutput: boolean;
  readonly isCanceled: () => boolean;
}

export async function runTask(
  request: StartRequest & { readonly task: Task },
  places: Places,
  place: Place,
  { mergesOutput, isCanceled }: TaskOptions,
): Promise<StartedTask> {
  const { isAttached = false, terminal: size } = request.task.request ?? {};
  // Settings that read $PORT must load in a migration too.
  const command = taskCommand(request, places, await place.takePort(), mergesOutput && !isAttached);
  await place.bring(request);
  if (isCanceled()) throw new BatonError('canceled', 'killed before it started');
  if (!isAttached) return { child: await place.run(command), streams: undefined };
  const terminal = size && new Terminal(size);
  try {
    const child = await place.run({ ...command, input: terminal ?? 'pipe' });
    return { child, streams: streamsOf(child, place, terminal) };
  } catch (error) {
    terminal?.output.destroy();
    throw error;
  } finally {
    terminal?.releaseSlave();
  }
}

/** A child's own streams begin to flow at its exit, and would lose what nobody reads at that moment. */
function retained(output: Readable | null | undefined): Readable {
  if (!output) return Readable.from([]);
  const copy = output.pipe(new PassThrough());
  output.on('error', () => copy.end());
  return copy.on('close', () => output.destroy());
}

function streamsOf(child: SandboxProcess, place: Place, terminal: Terminal | undefined): TaskStreams {
  const { stdin } = child;
  const [stdout, stderr] = [terminal?.output ?? retained(child.stdout), retained(child.stderr)];
  // A command need not read its input.
  stdin?.on('error', () => undefined);
  child.once('exit', () => stdin?.destroy());
  let isInLine = false;
  return {
    stdout,
    stderr,
    async write(data, isLast) {
      if (terminal !== undefined) {
        if (data.length > 0) isInLine = data.at(-1) !== NEWLINE;
        // Within a line, the first one only passes that line on (VEOF in termios(3)).
        const end = isInLine ? Uint8Array.of(END_OF_FILE, END_OF_FILE) : Uint8Array.of(END_OF_FILE);
        return terminal.write(isLast ? Buffer.concat([data, end]) : data);
      }
      if (data.length > 0)
        await new Promise((resolve) => (stdin ? stdin.write(data, resolve) : resolve(undefined)));
      if (isLast) stdin?.end();
    },
    resize(size) {
      terminal?.resize(size);
      if (terminal !== undefined) place.onResize?.(size);
    },
    close() {
      for (const stream of [stdout, stderr, stdin]) stream?.destroy();
    },
  };
}
