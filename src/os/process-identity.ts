/** A process is identified by its pid and its start time, because the system reuses pids. */
import { readdirSync, readFileSync } from 'node:fs';
import { psSync } from './ps.ts';

export interface StartedProcess {
  readonly pid: number;
  /** Opaque; distinguishes two processes with one pid. */
  readonly startedAt: string;
}

/**
 * From proc(5): fields 1, 3 and 22. Undefined if the process is gone or hidden from this user, or if the
 * system has no /proc.
 */
export function inProc(pid: number | 'self'): StartedProcess | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The name in parentheses may hold anything.
    const { 0: state, 19: startedAt } = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    // The first thread may have ended while others still hold its ports: on a busy machine a killed process
    // takes a while to end.
    const isGone = state === 'Z' && readdirSync(`/proc/${pid}/task`).length <= 1;
    return isGone || startedAt === undefined ? undefined : { pid: parseInt(stat, 10), startedAt };
  } catch {
    return undefined;
  }
}

/** Undefined when there is no such process. */
export function startTime(pid: number): string | undefined {
  if (process.platform === 'linux') return inProc(pid)?.startedAt;
  return inPs(pid);
}

/** A process that has ended is listed as a zombie until its parent has waited for it. */
function inPs(pid: number): string | undefined {
  const line = psSync(['-o', 'state=', '-o', 'lstart=', '-p', String(pid)]);
  return /^[^Z]\S*\s+(.+)/.exec(line)?.[1];
}

export function isAlive({ pid, startedAt }: StartedProcess): boolean {
  const present = startTime(pid);
  return present !== undefined && present === startedAt;
}

/** An empty start time, on systems without one, matches no process. */
export function thisProcess(): StartedProcess {
  return { pid: process.pid, startedAt: startTime(process.pid) ?? '' };
}

/**
 * Names a file of the command that started this process. While the process rewrites it with a reason, a stop
 * does not kill it.
 */
export const STOP_FILE_VARIABLE = 'BATON_STOP_FILE';
