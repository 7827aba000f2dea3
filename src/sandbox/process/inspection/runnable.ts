/**
 * Whether a tree of processes is working or only waiting, from /proc (proc_pid_stat(5),
 * proc_tid_children(5)).
 */
import { existsSync, readdirSync } from 'node:fs';
import { textOf } from '../../../os/kernel-files.ts';

/** Bounds the time of one sample. */
const MAX_THREADS = 256;
const CAN_SAMPLE = existsSync(`/proc/${process.pid}/task/${process.pid}/children`);

/**
 * Whether a thread of the process or of its descendants runs, waits for a core, or waits for the disk or a
 * kernel lock. Also true where that is unknown.
 */
export function isRunnable(pid: number | undefined): boolean {
  if (!CAN_SAMPLE || pid === undefined) return true;
  let threads = 0;
  for (const thread of threadsBelow(pid)) {
    const state = stateOf(thread);
    if (state === 'R' || state === 'D' || ++threads === MAX_THREADS) return true;
  }
  return false;
}

/**
 * Counts the threads that use a core or wait for one, up to `most`.
 * @param threads their directories in /proc
 */
export function countComputing(threads: Iterable<string>, most: number): number {
  let count = 0;
  let seen = 0;
  for (const thread of threads) {
    if (stateOf(thread) === 'R') count++;
    if (count === most || ++seen === MAX_THREADS) break;
  }
  return count;
}

/**
 * The directories in /proc of the threads of a process and of its descendants. None on a system without
 * /proc.
 */
export function* threadsBelow(pid: number): Generator<string> {
  const processes = [String(pid)];
  let threads = 0;
  for (const one of processes)
    for (const thread of threadsOf(one)) {
      yield thread;
      if (++threads === MAX_THREADS) return;
      processes.push(...textOf(`${thread}/children`).split(' ').filter(Boolean));
    }
}

function stateOf(thread: string): string | undefined {
  const stat = textOf(`${thread}/stat`);
  // The state follows the name, which may contain anything.
  return stat[stat.lastIndexOf(')') + 2];
}

function threadsOf(pid: string): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`);
  } catch {
    return [];
  }
}
