/**
 * The processes and open files that the kernel allows this process (proc_loadavg(5), proc_pid_limits(5), and
 * https://docs.kernel.org/admin-guide/cgroup-v2.html#pid).
 */
import { join } from 'node:path';
import { pathsUpFrom, textOf } from '../kernel-files.ts';

const VERSIONS = [
  { own: /^0::(\/.*)$/m, mount: '/sys/fs/cgroup' },
  { own: /^\d+:pids:(\/.*)$/m, mount: '/sys/fs/cgroup/pids' },
] as const;

/**
 * The processes and threads that can still start, by the machine's limits and those of the own cgroups.
 * @param read the text of a file; empty if there is none
 */
export function freeProcesses(read: (file: string) => string = textOf): number {
  const leftBelow = (limitFile: string, used: () => string): number => {
    const limit = Number.parseInt(read(limitFile), 10);
    return Number.isNaN(limit) ? Infinity : limit - Number(used());
  };
  const threads = /\/(\d+)/.exec(read('/proc/loadavg'))?.[1] ?? '';
  const cgroups = read('/proc/self/cgroup');
  const folders = VERSIONS.flatMap(({ own, mount }) =>
    pathsUpFrom(own.exec(cgroups)?.[1]).map((path) => join(mount, path)),
  );
  return Math.min(
    ...['pid_max', 'threads-max'].map((name) => leftBelow(`/proc/sys/kernel/${name}`, () => threads)),
    ...folders.map((folder) => leftBelow(join(folder, 'pids.max'), () => read(join(folder, 'pids.current')))),
  );
}

export function openFilesLimit(read: (file: string) => string = textOf): number {
  return Number(/^Max open files +(\d+)/m.exec(read('/proc/self/limits'))?.[1] ?? Infinity);
}
