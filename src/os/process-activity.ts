/** Asks the kernel why a process does not respond. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import type { Observation } from '../lib/hang-judge.ts';
import { textOf } from './kernel-files.ts';

/** USER_HZ is 100 on x64 and arm64. */
const MS_PER_TICK = 10;
/**
 * write, pwrite64, fsync and fdatasync. With FUSE, or a logger whose disk hangs, their sleep is an ordinary
 * one.
 */
const WRITING_CALLS: readonly number[] = process.arch === 'arm64' ? [64, 68, 82, 83] : [1, 18, 74, 75];

interface Sample {
  /** The letters of ps(1), one for each thread. The main thread is first. */
  readonly states: string;
  readonly cpuMs: number;
  /** The main thread's part of it. All of it where the system shows no threads. */
  readonly mainCpuMs: number;
  /** How often the main thread has gone to sleep. 0: the system does not show it. */
  readonly sleeps: number;
  /** The main thread sleeps, and not on a lock. */
  readonly isPolling: boolean;
}

/** The fields of proc_pid_stat(5) from the third on. */
function statOf(directory: string): string[] {
  const stat = textOf(`${directory}/stat`);
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

function cpuMsOf(directory: string): number {
  const { 11: user, 12: system } = statOf(directory);
  return (Number(user ?? 0) + Number(system ?? 0)) * MS_PER_TICK;
}

function stateOf(thread: string): string {
  const [state = ''] = statOf(thread);
  if (state === 'R' || state === 'T') return state;
  return WRITING_CALLS.includes(parseInt(textOf(`${thread}/syscall`), 10)) ? 'D' : state;
}

function fromProc(pid: number): Sample {
  const root = `/proc/${pid}`;
  const caller = basename(readlinkSync('/proc/thread-self'));
  const others = readdirSync(`${root}/task`).filter((id) => id !== `${pid}` && id !== caller);
  const main = stateOf(`${root}/task/${pid}`);
  const isPolling = main === 'S' && !/futex|nanosleep/.test(textOf(`${root}/wchan`));
  return {
    states: main + others.map((id) => stateOf(`${root}/task/${id}`)).join(''),
    cpuMs: cpuMsOf(root),
    mainCpuMs: cpuMsOf(`${root}/task/${pid}`),
    sleeps: Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(textOf(`${root}/status`))?.[1] ?? 0),
    isPolling,
  };
}

/** macOS writes U for an uninterruptible wait, and a time as 1:02.03. */
function fromPs(pid: number): Sample {
  const env = { ...process.env, LC_ALL: 'C' };
  const line = execFileSync('ps', ['-o', 'state=', '-o', 'time=', '-p', `${pid}`], { env, encoding: 'utf8' });
  const [state = '', time = ''] = line.trim().split(/\s+/);
  const cpuMs = 1_000 * time.split(':').reduce((sum, part) => 60 * sum + (Number(part) || 0), 0);
  return { states: state.charAt(0).replace('U', 'D'), cpuMs, mainCpuMs: cpuMs, sleeps: 0, isPolling: false };
}

/** The meaning of a main thread that wakes up and sleeps again. */
export type IdleLoop =
  /** Go moves work between its threads. */
  | 'nothing'
  /**
   * Its event loop runs, so the probe has not reached it: a data plane that drains leaves its ports to the
   * agent.
   */
  | 'alive'
  /** It has no port to probe, and always has a timer. */
  | 'serving';

/** @returns a function that describes the time since its last call */
export function watchActivity(pid: number, idleLoop: IdleLoop): () => Observation {
  let last: Sample | undefined;
  return () => {
    const before = last;
    try {
      last = process.platform === 'linux' ? fromProc(pid) : fromPs(pid);
    } catch {
      // It has exited, which is no hang.
      return { kind: 'alive' };
    }
    const { states, sleeps, isPolling } = last;
    if (states.startsWith('T')) return { kind: 'stuck' };
    if (idleLoop === 'serving' && sleeps === 0) return { kind: 'alive' };
    if (idleLoop !== 'nothing' && isPolling && sleeps > (before?.sleeps ?? sleeps)) return { kind: idleLoop };
    if (states.includes('D')) return { kind: 'waiting-for-disk' };
    if (!states.includes('R')) return { kind: 'stuck' };
    // An event loop may wait for a processor while a thread with a higher priority runs.
    const used = idleLoop !== 'nothing' && states.startsWith('R') ? 'mainCpuMs' : 'cpuMs';
    return { kind: 'computing', cpuMs: last[used] - (before ?? last)[used] };
  };
}
