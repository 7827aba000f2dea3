/** The memory of a worker's sandboxes (proc_pid_smaps(5), proc_pid_status(5)). */
import { textOf } from '../../../src/os/kernel-files.ts';
import type { BenchCluster } from '../../lib/cluster.ts';
import { descendantsOf, sum } from '../cpu-split.ts';

const kibOf = (pid: number): number =>
  Number(/^Pss: +(\d+)/m.exec(textOf(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0) +
  Number(/^VmPTE:\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`))?.[1] ?? 0);

/** Proportional set sizes and page tables, templates included. */
export function sandboxMiB(cluster: BenchCluster): number {
  const all = cluster.ids('worker').flatMap((id) => descendantsOf(cluster.runningPid(id)));
  return sum(all.map(kibOf)) / 1_024;
}
