/**
 * One process per directory, by two locks:
 *
 *   - the kernel's, on the directory itself. It holds between containers, ends with its holder, and is not
 *     part of a copy;
 *   - a file that names the holder by pid and start time. It is the only one on hosts without the first.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, constants, existsSync, fstatSync, openSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { tryLock } from '../../os/lock.ts';
import { inProc } from '../../os/process-identity.ts';

/** With this flag macOS locks what it opens (open(2), sys/fcntl.h). Node has no name for it. */
const O_EXLOCK = 0x20;
const FLOCK_IS_LOCKED = 1;
const MAX_ATTEMPTS = 5;

/**
 * @param path of the file, in the directory
 * @returns releases both locks
 * @throws BatonError `io` that names the process which holds the directory
 */
export function lockDirectory(path: string): () => void {
  let descriptor: number | undefined;
  try {
    const directory = (descriptor = openLocked(dirname(path)));
    if (directory === undefined) throw lockedError(path);
    const { dev, ino } = fstatSync(directory, { bigint: true });
    writeHolder(path, `${dev}:${ino}`);
    return () => {
      rmSync(path, { force: true });
      closeSync(directory);
    };
  } catch (cause) {
    if (descriptor !== undefined) closeSync(descriptor);
    throw cause instanceof BatonError ? cause : new BatonError('io', `cannot lock ${path}`, { cause });
  }
}

/** @returns a descriptor, which has the kernel's lock if the host offers it; undefined if another has that */
function openLocked(directory: string): number | undefined {
  if (process.platform === 'darwin') {
    try {
      return openSync(directory, constants.O_RDONLY | constants.O_NONBLOCK | O_EXLOCK);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return undefined;
    }
  }
  const descriptor = openSync(directory, 'r');
  // Node has no flock(2). The lock belongs to the open file, so it stays after the program that inherited the
  // descriptor has ended.
  const { status, stderr } = spawnSync('flock', ['-xn', '3'], {
    stdio: ['ignore', 'ignore', 'pipe', descriptor],
  });
  // BusyBox ends with the same code after other failures too, but then with a message.
  if (status !== FLOCK_IS_LOCKED || stderr.length > 0) return descriptor;
  closeSync(descriptor);
  return undefined;
}

/** @param directoryId differs in a copy of the directory. A file of an earlier release lacks it. */
function writeHolder(path: string, directoryId: string): void {
  const { pid, startedAt } = inProc('self') ?? { pid: process.pid, startedAt: '' };
  const refusal = (text: string): BatonError | undefined => {
    const holder = holderIn(text);
    const isLocked = holder !== undefined && (holder.directoryId ?? directoryId) === directoryId;
    return isLocked ? lockedError(path) : undefined;
  };
  const lock = { path, text: `${pid} ${startedAt} ${directoryId}`, mode: 0o666, refusal, staleMs: 0 };
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const outcome = tryLock(lock);
    if (outcome === 'taken') return;
    if (outcome !== 'again') throw outcome;
  }
  throw lockedError(path);
}

/** Undefined unless the text names a process that can be seen to run. */
function holderIn(text: string): { pid: string; directoryId: string | undefined } | undefined {
  const [pid = '', startedAt = '', directoryId] = text.split(' ');
  return inProc(Number(pid))?.startedAt === startedAt ? { pid, directoryId } : undefined;
}

function lockedError(path: string): BatonError {
  const pid = existsSync(path) ? holderIn(readFileSync(path, 'utf8'))?.pid : undefined;
  const holder = pid === undefined ? 'another process, perhaps in another container' : `process ${pid}`;
  return new BatonError('io', `${path} is held by ${holder}`, {
    hint: 'stop that process first; one directory belongs to one replica',
  });
}
