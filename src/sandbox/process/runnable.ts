/** Whether a tree of processes is working or only waiting, from /proc (proc_pid_stat(5), proc_tid_children(5)). */
import { existsSync, readdirSync } from 'node:fs';
import { textOf } from '../../os/kernel-files.ts';

/** Bounds the time of one sample. */
const MAX_THREADS = 256;
const CAN_SAMPLE = existsSync(`/proc/${process.pid}/task/${process.pid}/children`);

/**
 * Whether a thread of the process or of its descendants runs, waits for a core, or waits for the disk or a kernel lock. Also true where
 * that is unknown.
 */
export function isRunnable(pid: number): boolean {
  if (!CAN_SAMPLE) return true;
  const processes = [String(pid)];
  let threads = 0;
  for (const one of processes)
    for (const thread of threadsOf(one)) {
      const stat = textOf(`${thread}/stat`);
      // The state follows the name, which may contain anything.
      const state = stat[stat.lastIndexOf(')') + 2];
      if (state === 'R' || state === 'D' || ++threads > MAX_THREADS) return true;
      processes.push(...textOf(`${thread}/children`).split(' ').filter(Boolean));
    }
  return false;
}

function threadsOf(pid: string): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`);
  } catch {
    return [];
  }
}
