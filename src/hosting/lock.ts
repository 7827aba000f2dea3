/**
 * Lets one command at a time change a local cluster, a host or one of their files. Two would start the same
 * processes, or undo each other's edits.
 */
import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { BatonError } from '../lib/errors.ts';
import { withLock, type Lock } from '../os/lock.ts';
import { isAlive, thisProcess, type StartedProcess } from '../os/process-identity.ts';

export const LOCK_FILE = 'starting.json';
const STALE_MS = 200;
const EDIT_PATIENCE_MS = 120_000;

/** @param refusal the error that names the other command */
export function commandLock(path: string, refusal: (pid: number) => BatonError): Lock {
  return {
    path,
    text: `${JSON.stringify(thisProcess())}\n`,
    mode: 0o600,
    staleMs: STALE_MS,
    refusal: (text) => {
      try {
        const holder = JSON.parse(text) as StartedProcess;
        return isAlive(holder) ? refusal(holder.pid) : undefined;
      } catch {
        return undefined;
      }
    },
  };
}

/**
 * For a local cluster.
 * @param patienceMs how long to wait for another command
 * @throws BatonError `conflict` that names that process
 */
export async function whileLocked<T>(directory: string, work: () => Promise<T>, patienceMs = 0): Promise<T> {
  mkdirSync(directory, { recursive: true });
  const refusal = (pid: number): BatonError =>
    new BatonError('conflict', `process ${pid} is starting the cluster in ${directory}`, {
      fields: { pid },
      hint: `wait for it to finish, or stop it: kill ${pid}`,
    });
  return withLock(commandLock(join(directory, LOCK_FILE), refusal), work, patienceMs);
}

export const editLockOf = (file: string): string => `${file}.lock`;

/**
 * For work that reads, changes and rewrites a file. It waits for other commands that edit it.
 * @throws BatonError `conflict` that names the process which still has the lock after two minutes
 */
export async function whileEditing<T>(file: string, work: () => Promise<T> | T): Promise<T> {
  mkdirSync(dirname(file), { recursive: true });
  const refusal = (pid: number): BatonError =>
    new BatonError('conflict', `process ${pid} still holds ${editLockOf(file)}`, {
      fields: { pid },
      hint: `wait for it to finish, or stop it: kill ${pid}`,
    });
  return withLock(commandLock(editLockOf(file), refusal), work, EDIT_PATIENCE_MS);
}
