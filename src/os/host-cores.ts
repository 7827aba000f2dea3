/**
 * The cores that this process and its children can keep busy. `availableParallelism` counts the affinity
 * mask, but can miss a CPU quota such as `docker run --cpus`, as it does with cgroup v1
 * (https://docs.kernel.org/admin-guide/cgroup-v2.html#cpu, and scheduler/sched-bwc.html for v1).
 */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { pathsUpFrom, textOf } from './kernel-files.ts';

/** The files hold the quota and then its period. Without a quota, they begin with `max` or -1. */
const VERSIONS = [
  { own: /^0::(\/.*)$/m, mount: '/sys/fs/cgroup', files: ['cpu.max'] },
  {
    own: /^\d+:(?:\w+,)*cpu(?:,\w+)*:(\/.*)$/m,
    mount: '/sys/fs/cgroup/cpu',
    files: ['cpu.cfs_quota_us', 'cpu.cfs_period_us'],
  },
] as const;

/** @param read the text of a file; empty if there is none */
export function hostCores(
  read: (file: string) => string = textOf,
  available: number = availableParallelism(),
): number {
  const cgroups = read('/proc/self/cgroup');
  let cores = available;
  for (const { own, mount, files } of VERSIONS)
    for (const path of pathsUpFrom(own.exec(cgroups)?.[1])) {
      const text = files.map((file) => read(join(mount, path, file))).join(' ');
      const [quota = 0, period = 0] = text.split(/\s+/).map(Number);
      if (quota > 0 && period > 0) cores = Math.min(cores, Math.ceil(quota / period));
    }
  return cores;
}
