/**
 * The CPU time of the whole machine, split by the processes of a cluster (proc_stat(5), and the kernel's
 * sched-stats.rst).
 */
import { readdirSync } from 'node:fs';
import { textOf } from '../../src/os/kernel-files.ts';
import type { BenchCluster } from '../lib/cluster.ts';

const TICK_MS = 10;
const KINDS = { replicas: 'replica', 'data plane': 'data-plane', NATS: 'nats', worker: 'worker' } as const;

/** Milliseconds by the name of a part. The parts add up to `machine`. */
export type CpuSplit = Readonly<Record<string, number>>;

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** The CPU time that the machine has used since its boot. */
export function machineMs(): number {
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = textOf('/proc/stat')
    .split(/\s+/, 8)
    .slice(1)
    .map(Number);
  return (user + nice + system + irq + softirq) * TICK_MS;
}

export function threadsOf(pid: number): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`);
  } catch {
    return [];
  }
}

/** /proc/PID/stat rounds down to 10 ms, which is more than a small sandbox uses. */
const usedMs = (pid: number): number =>
  sum(threadsOf(pid).map((thread) => Number(textOf(`${thread}/schedstat`).split(' ', 1)[0]) / 1e6));

const childrenOf = (pid: number): number[] =>
  threadsOf(pid).flatMap((thread) => textOf(`${thread}/children`).split(' ').filter(Boolean).map(Number));

export const descendantsOf = (pid: number): number[] =>
  childrenOf(pid).flatMap((child) => [child, ...descendantsOf(child)]);

/** Each parent comes before its children. */
export const processesOf = (cluster: BenchCluster): readonly number[] =>
  Object.values(cluster.pids()).flatMap((pid) => [pid, ...descendantsOf(pid)]);

/** Of all its processes so far. */
export const clusterCpuMs = (cluster: BenchCluster): number => cpuMsOf(processesOf(cluster));

/** A process that has exited counts for its parent, in the fields cutime and cstime of proc_pid_stat(5). */
export function cpuMsOf(pids: readonly number[]): number {
  const ticksOf = (pid: number): readonly string[] =>
    textOf(`/proc/${pid}/stat`)
      .replace(/^.*\) /s, '')
      .split(' ')
      .slice(11, 15);
  return sum(pids.flatMap(ticksOf).map(Number)) * TICK_MS;
}

function pidsByPart(cluster: BenchCluster): Readonly<Record<string, readonly number[]>> {
  const members = Object.entries(KINDS).map(
    ([name, kind]) => [name, cluster.ids(kind).map((id) => cluster.runningPid(id))] as const,
  );
  const runtimes = cluster.ids('worker').flatMap((id) => childrenOf(cluster.runningPid(id)));
  return {
    sandboxes: runtimes.flatMap(descendantsOf),
    'OCI runtime': runtimes,
    ...Object.fromEntries(members),
  };
}

/**
 * @param cluster undefined: a baseline, whose servers are the processes that this one starts from now on
 * @returns ends the measurement. Processes that have ended by then count with the kernel's own threads
 */
export function measureCpu(cluster: BenchCluster | undefined): () => CpuSplit {
  const older = new Set(descendantsOf(process.pid));
  const servers = (): number[] => descendantsOf(process.pid).filter((pid) => !older.has(pid));
  const parts = (): [string, readonly number[]][] =>
    Object.entries(cluster === undefined ? { servers: servers() } : pidsByPart(cluster));
  const before = new Map(parts().flatMap(([, pids]) => pids.map((pid) => [pid, usedMs(pid)] as const)));
  const [machineBeforeMs, ownBeforeMs] = [machineMs(), usedMs(process.pid)];
  return () => {
    const [machine, callers] = [machineMs() - machineBeforeMs, usedMs(process.pid) - ownBeforeMs];
    const used = parts().map(
      ([name, pids]) => [name, sum(pids.map((pid) => usedMs(pid) - (before.get(pid) ?? 0)))] as const,
    );
    const split = { ...Object.fromEntries(used), callers };
    return { ...split, 'kernel and others': machine - sum(Object.values(split)), machine };
  };
}
