/**
 * The memory that is left for this process and its children (proc_meminfo(5), https://docs.kernel.org/admin-guide/cgroup-v2.html#memory,
 * and cgroup-v1/memory.html). Node's `availableMemory` counts a cgroup's file cache as used.
 */
import { join } from 'node:path';
import type { HostMemory } from '../../core/worker/types.ts';
import { pathsUpFrom } from './cgroup.ts';
import { textOf } from './proc.ts';

const KIB_PER_MIB = 1_024;
const MIB = 1_048_576;

const VERSIONS = [
  {
    own: /^0::(\/.*)$/m,
    mount: '/sys/fs/cgroup',
    limit: 'memory.max',
    usage: 'memory.current',
    cache: /^(?:in)?active_file (\d+)$/gm,
  },
  {
    own: /^\d+:memory:(\/.*)$/m,
    mount: '/sys/fs/cgroup/memory',
    limit: 'memory.limit_in_bytes',
    usage: 'memory.usage_in_bytes',
    cache: /^total_(?:in)?active_file (\d+)$/gm,
  },
] as const;

/** @param read the text of a file; empty if there is none @returns undefined without Linux' /proc */
export function hostMemory(read: (file: string) => string = textOf): HostMemory | undefined {
  const meminfo = read('/proc/meminfo');
  let totalMiB = Number(/^MemTotal: +(\d+)/m.exec(meminfo)?.[1]) / KIB_PER_MIB;
  let availableMiB = Number(/^MemAvailable: +(\d+)/m.exec(meminfo)?.[1]) / KIB_PER_MIB;
  if (Number.isNaN(totalMiB + availableMiB)) return undefined;
  const hostMiB = totalMiB;
  const cgroups = read('/proc/self/cgroup');
  for (const { own, mount, limit, usage, cache } of VERSIONS)
    for (const path of pathsUpFrom(own.exec(cgroups)?.[1])) {
      const limitMiB = Number.parseInt(read(join(mount, path, limit)), 10) / MIB;
      if (Number.isNaN(limitMiB) || limitMiB >= hostMiB) continue;
      let usedBytes = Number(read(join(mount, path, usage)));
      for (const [, bytes] of read(join(mount, path, 'memory.stat')).matchAll(cache))
        usedBytes -= Number(bytes);
      totalMiB = Math.min(totalMiB, limitMiB);
      availableMiB = Math.min(availableMiB, limitMiB - usedBytes / MIB);
    }
  return { totalMiB, availableMiB };
}
