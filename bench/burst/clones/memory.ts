/** The memory of a worker's sandboxes (proc_pid_smaps(5), proc_pid_status(5)). */
import { textOf } from '../../../src/os/kernel-files.ts';
import type { BenchCluster } from '../../lib/cluster.ts';
import { descendantsOf, sum } from '../cpu-split.ts';

const kibOf = (pid: number): number =>
  Number(/^Pss: +(\d+)/m.exec(textOf(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0) +
  Number(/^VmPTE:\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`))?.[1] ?? 0);

/** Proportional set sizes and page tables. */
export const proportionalMiB = (pids: readonly number[]): number => sum(pids.map(kibOf)) / 1_024;

const belowWorkers = (cluster: BenchCluster): readonly number[] =>
  cluster.ids('worker').flatMap((id) => descendantsOf(cluster.runningPid(id)));

export const anonymousMiB = (pid: number): number =>
  Number(/^RssAnon:\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`))?.[1] ?? 0) / 1_024;

/** The anonymous pages of the largest process in a sandbox. */
export function largestProcessMiB(cluster: BenchCluster): number {
  return Math.max(...belowWorkers(cluster).map(anonymousMiB));
}

/** With templates. */
export function sandboxMiB(cluster: BenchCluster): number {
  return proportionalMiB(belowWorkers(cluster));
}
