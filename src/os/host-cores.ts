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
  {
    own: /^0::(\/.*)$/m,
    mount: '/sys/fs/cgroup',
    files: ['cpu.max'],
    usage: { mount: '/sys/fs/cgroup', file: 'cpu.stat', count: /^usage_usec (\d+)/m, perMs: 1e3 },
  },
  {
    own: /^\d+:(?:\w+,)*cpu(?:,\w+)*:(\/.*)$/m,
    mount: '/sys/fs/cgroup/cpu',
    files: ['cpu.cfs_quota_us', 'cpu.cfs_period_us'],
    usage: { mount: '/sys/fs/cgroup/cpuacct', file: 'cpuacct.usage', count: /^(\d+)/, perMs: 1e6 },
  },
] as const;

export interface CpuQuota {
  readonly cores: number;
  /** The CPU time of its cgroup so far. Undefined: version 1 has no such cgroup in `cpuacct`. */
  readonly usedMs: () => number | undefined;
}

/** Of the own cgroup and those above it. @param read the text of a file; empty if there is none */
export function cpuQuotas(read: (file: string) => string): CpuQuota[] {
  const cgroups = read('/proc/self/cgroup');
  return VERSIONS.flatMap(({ own, mount, files, usage }) =>
    pathsUpFrom(own.exec(cgroups)?.[1]).flatMap((path) => {
      const text = files.map((file) => read(join(mount, path, file))).join(' ');
      const [quota = 0, period = 0] = text.split(/\s+/).map(Number);
      const usedMs = (): number | undefined => {
        const count = usage.count.exec(read(join(usage.mount, path, usage.file)))?.[1];
        return count === undefined ? undefined : Number(count) / usage.perMs;
      };
      return quota > 0 && period > 0 ? [{ cores: quota / period, usedMs }] : [];
    }),
  );
}

/** @param read the text of a file; empty if there is none */
export function hostCores(
  read: (file: string) => string = textOf,
  available: number = availableParallelism(),
): number {
  return Math.min(available, ...cpuQuotas(read).map(({ cores }) => Math.ceil(cores)));
}
