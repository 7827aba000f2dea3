/**
 * Processes that outlive the command that started them. They are identified by pid *and* start time, so that
 * another process with a reused pid is never signalled.
 */
import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  lchownSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { systemClock } from '../os/clock.ts';
import { BatonError } from '../lib/errors.ts';
import { holdsWithin } from '../lib/waiting.ts';
import { isAlive, startTime, STOP_FILE_VARIABLE, type StartedProcess } from '../os/process-identity.ts';

export const PROCESS_FILE = 'process.json';
/** Written before a process is stopped on purpose, so that a supervisor does not restart it. */
const STOPPING_FILE = 'stopping';
export const LOG_FILE = 'log';
const POLL_MS = 20;
/** On a busy machine, a large process takes seconds to exit. */
const KILL_TIMEOUT_MS = 10_000;
/** Runs its arguments after a line of input, and exits if the input ends before. */
const AFTER_A_LINE = 'read -r line && exec "$@" </dev/null';

export interface Command {
  readonly file: string;
  readonly args: readonly string[];
  /** Defaults for variables that this process' environment does not have. */
  readonly env?: Readonly<Record<string, string>>;
}

/** The `env` of a replica. It connects to receivers of alerts and to buckets, which may have a private CA. */
export function extraAuthorities(): Record<string, string> {
  const file = process.env['NODE_EXTRA_CA_CERTS'] ?? '';
  return file === '' ? {} : { NODE_EXTRA_CA_CERTS: resolve(file) };
}

/**
 * The process of this directory, if it is alive.
 * @throws BatonError if its pid file cannot be read, because the process may then still run
 */
export function processOf(directory: string): StartedProcess | undefined {
  const file = join(directory, PROCESS_FILE);
  const text = readPidFile(file);
  // The file is empty just before it is written, and a power failure may leave it empty or filled with zero
  // bytes.
  if (text.replaceAll('\0', '') === '') return undefined;
  const started = parsePidFile(text);
  if (started === undefined)
    throw new BatonError('damaged', `${file} is not a pid file, so its process may still run`, {
      fields: { path: file },
      hint: 'end the process that has this directory in its command line (ps ax), and delete the file',
    });
  return isAlive(started) ? started : undefined;
}

/**
 * For a supervisor, which must neither exit nor start a second process because of one unreadable pid file.
 */
export function mayRun(directory: string): boolean {
  try {
    return processOf(directory) !== undefined;
  } catch {
    return true;
  }
}

/** Empty if there is no such file. */
function readPidFile(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return '';
    throw new BatonError('io', `cannot read ${file}, so its process may still run`, {
      fields: { path: file },
      ...(code === 'EACCES' && { hint: 'run the command as root, or make the file readable' }),
      cause,
    });
  }
}

function parsePidFile(text: string): StartedProcess | undefined {
  try {
    const { pid, startedAt } = JSON.parse(text) as Partial<StartedProcess>;
    return typeof pid === 'number' && typeof startedAt === 'string' ? { pid, startedAt } : undefined;
  } catch {
    return undefined;
  }
}

/** It was started and not stopped on purpose since: if it is not alive, it ended by itself. */
export function wasStarted(directory: string): boolean {
  return existsSync(join(directory, PROCESS_FILE)) && !existsSync(join(directory, STOPPING_FILE));
}

/**
 * Starts it in a session of its own, with its output in the directory's log.
 * @param register if given, the command runs only after this has returned, and never if the caller is killed
 *   before
 * @param onExit gets the cause, such as `SIGSEGV` or `code 1`, if this process still runs by then
 */
export function startDetached(
  directory: string,
  command: Command,
  register?: (started: StartedProcess) => void,
  onExit?: (cause: string) => void,
): StartedProcess {
  mkdirSync(directory, { recursive: true });
  const log = openSync(join(directory, LOG_FILE), 'a', 0o600);
  // Certificates beside the system's cost tens of milliseconds at each start, so a command must ask for them.
  const { NODE_EXTRA_CA_CERTS: _certificates, NODE_OPTIONS: _options, ...env } = process.env;
  const { file, args } =
    register === undefined
      ? command
      : { file: '/bin/sh', args: ['-c', AFTER_A_LINE, 'sh', command.file, ...command.args] };
  const child = spawn(file, args, {
    detached: true,
    stdio: [register === undefined ? 'ignore' : 'pipe', log, log],
    env: { ...command.env, ...env, [STOP_FILE_VARIABLE]: resolve(directory, STOPPING_FILE) },
    cwd: '/',
  });
  closeSync(log);
  child.on('error', () => undefined);
  child.on('exit', (code, signal) => onExit?.(signal ?? `code ${code}`));
  child.unref();
  const startedAt = child.pid === undefined ? undefined : startTime(child.pid);
  if (child.pid === undefined || startedAt === undefined)
    throw new BatonError('io', `cannot start ${command.file}`, { hint: `see ${join(directory, LOG_FILE)}` });
  const started = { pid: child.pid, startedAt };
  try {
    rmSync(join(directory, STOPPING_FILE), { force: true });
    writeFileSync(join(directory, PROCESS_FILE), `${JSON.stringify(started)}\n`, { mode: 0o600 });
  } catch (error) {
    // Without its pid file the process could not be found or stopped.
    sendSignal(started, 'SIGKILL');
    throw error;
  }
  register?.(started);
  child.stdin?.on('error', () => undefined).end('\n');
  return started;
}

/**
 * Sends SIGTERM, and SIGKILL after the grace, which begins again whenever the process asks for time. A
 * process that had ended by itself is not restarted either.
 * @param onWait gets each new reason of the process
 * @returns false when it did not run
 * @throws BatonError if it may still run; its pid file is then kept
 */
export async function stopProcess(
  directory: string,
  graceMs: number,
  onWait: (reason: string) => void = () => undefined,
): Promise<boolean> {
  // existsSync alone would take an inaccessible directory for an empty one.
  if (processOf(directory) === undefined && !existsSync(join(directory, PROCESS_FILE))) return false;
  markStopping(directory);
  const started = processOf(directory);
  if (started !== undefined) {
    sendSignal(started, 'SIGTERM');
    if (!(await stopsInTime(started, join(directory, STOPPING_FILE), graceMs, onWait))) {
      sendSignal(started, 'SIGKILL');
      if (!(await untilGone(started, Math.max(graceMs, KILL_TIMEOUT_MS))))
        throw new BatonError('timeout', `process ${started.pid} of ${directory} still runs after SIGKILL`, {
          fields: { pid: started.pid },
          hint: `ps -o user,stat -p ${started.pid} shows whether it is another user’s, or waits for a disk (state D)`,
        });
    }
  }
  for (const name of [PROCESS_FILE, STOPPING_FILE]) rmSync(join(directory, name), { force: true });
  return started !== undefined;
}

/** If root stops a user's process, the file becomes the user's: the process writes to it to ask for time. */
function markStopping(directory: string): void {
  const file = join(directory, STOPPING_FILE);
  writeFileSync(file, '', { mode: 0o600 });
  if (process.getuid?.() !== 0) return;
  try {
    const { uid, gid } = statSync(directory);
    lchownSync(file, uid, gid);
  } catch {
    // The file system has no owners, or another command has just removed the file.
  }
}

async function stopsInTime(
  started: StartedProcess,
  file: string,
  graceMs: number,
  onWait: (reason: string) => void,
): Promise<boolean> {
  let last: ReturnType<typeof requestIn>;
  const hasNews = (): boolean => !isAlive(started) || (requestIn(file)?.atMs ?? 0) > (last?.atMs ?? 0);
  while (await holdsWithin(systemClock, hasNews, { everyMs: POLL_MS, timeoutMs: graceMs })) {
    if (!isAlive(started)) return true;
    const request = requestIn(file) ?? last;
    if (request !== undefined && request.reason !== last?.reason) onWait(request.reason);
    last = request;
  }
  return false;
}

/** The process's last request for time. Undefined: there is none, or it is being written. */
function requestIn(file: string): { readonly atMs: number; readonly reason: string } | undefined {
  try {
    const reason = readFileSync(file, 'utf8');
    return reason === '' ? undefined : { reason, atMs: statSync(file).mtimeMs };
  } catch {
    return undefined;
  }
}

/** Sends SIGTERM, and SIGKILL after the grace. A supervisor restarts it. */
export async function endProcess(started: StartedProcess, graceMs: number): Promise<void> {
  sendSignal(started, 'SIGTERM');
  if (await untilGone(started, graceMs)) return;
  sendSignal(started, 'SIGKILL');
  await untilGone(started, graceMs);
}

export function sendSignal(started: StartedProcess, name: NodeJS.Signals): void {
  if (!isAlive(started)) return;
  try {
    process.kill(started.pid, name);
  } catch {
    // It ended just before the signal.
  }
}

function untilGone(started: StartedProcess, timeoutMs: number): Promise<boolean> {
  return holdsWithin(systemClock, () => !isAlive(started), { everyMs: POLL_MS, timeoutMs });
}

/** The last lines of a process' log, for the error that says it ended. */
export function logTail(directory: string, lines: number): string {
  try {
    return readFileSync(join(directory, LOG_FILE), 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
  } catch {
    return '';
  }
}
