/**
 * The cgroup of all processes of one host, including its jails
 * (https://docs.kernel.org/admin-guide/cgroup-v1/freezer-subsystem.html,
 * https://docs.kernel.org/admin-guide/cgroup-v2.html).
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { shellWord } from '../../../src/hosting/host/paths.ts';

const ROOT = '/sys/fs/cgroup';
/** Version 1: a host weighs as much as its four main processes would without a cgroup. */
const CPU_SHARES = 4 * 1_024;

const FREEZERS = {
  v1: { file: 'freezer.state', frozen: 'FROZEN', thawed: 'THAWED' },
  v2: { file: 'cgroup.freeze', frozen: '1', thawed: '0' },
} as const;

function ownFolder(controller: string): string {
  const lines = readFileSync('/proc/self/cgroup', 'utf8').split('\n');
  const own = lines
    .map((line) => line.split(':'))
    .find(([, names]) => names?.split(',').includes(controller));
  return join(ROOT, controller, own?.[2] ?? '');
}

const isVersion2 = (): boolean => existsSync(join(ROOT, 'cgroup.controllers'));

interface Hierarchy {
  readonly mount: string;
  /** For mount(8). */
  readonly type: string;
  /**
   * The cgroup of this process. In version 2 it is the root, the only one that may have both processes and
   * children with limits.
   */
  readonly parent: string;
}

function hierarchies(): Hierarchy[] {
  if (isVersion2()) return [{ mount: ROOT, type: 'cgroup2', parent: ROOT }];
  return [...readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:(.*?):(.*)$/gm)]
    .map(([, names = '', own = '']) => {
      const mount = join(ROOT, names.replace('name=', '') || 'unified');
      return { mount, type: names === '' ? 'cgroup2' : `cgroup -o ${names}`, parent: join(mount, own) };
    })
    .filter(({ parent }) => existsSync(parent));
}

/**
 * Mounts the hierarchies below the working directory, for a host with its own root file system
 * (cgroup_namespaces(7)).
 */
export function mountCgroupsScript(): string {
  const mounts = hierarchies()
    .map(({ mount, type }) => `mkdir -p .${mount}; mount -t ${type} cgroup .${mount}`)
    .join('\n');
  if (isVersion2()) return mounts;
  return `mount -t tmpfs -o mode=755 tmpfs .${ROOT}\n${mounts}\nmount -o remount,ro .${ROOT}`;
}

/**
 * Removes the cgroups whose names have this prefix, and kills their processes. In version 1, a frozen process
 * dies only once it is thawed.
 */
export function removeCgroupsScript(prefix: string): string {
  const folders = hierarchies()
    .map(({ parent }) => `${shellWord(join(parent, prefix))}*`)
    .join(' ');
  return `for group in ${folders}; do
    tries=0
    while [ -d "$group" ] && [ $((tries += 1)) -lt 400 ]; do
      kill -9 $(find "$group" -name cgroup.procs -exec cat {} +) || true
      for state in $(find ${folders} -name freezer.state); do echo THAWED >"$state" || true; done
      find "$group" -depth -type d -exec rmdir {} + || sleep 0.05
    done
  done`;
}

/** Gives a process of this cgroup a CPU quota. @returns a function that lifts it */
export function limitCpu(pid: number, cores: number): () => Promise<void> {
  const home = ownFolder(isVersion2() ? '' : 'cpu');
  const folder = join(isVersion2() ? ROOT : home, `baton-quota-${pid}`);
  mkdirSync(folder);
  // Of the default period, 100 ms.
  writeFileSync(
    join(folder, isVersion2() ? 'cpu.max' : 'cpu.cfs_quota_us'),
    `${Math.round(cores * 100_000)}`,
  );
  writeFileSync(join(folder, 'cgroup.procs'), `${pid}`);
  return () => {
    if (existsSync(`/proc/${pid}`)) writeFileSync(join(home, 'cgroup.procs'), `${pid}`);
    return rmdir(folder);
  };
}

export class HostCgroup {
  readonly #name: string;
  readonly #kind: keyof typeof FREEZERS = isVersion2() ? 'v2' : 'v1';
  /** As shell words. */
  readonly #folders: string;
  readonly #freezerFile: string;

  constructor(name: string) {
    this.#name = name;
    this.#folders = hierarchies()
      .map(({ parent }) => shellWord(join(parent, name)))
      .join(' ');
    this.#freezerFile = join(
      this.#kind === 'v2' ? ROOT : ownFolder('freezer'),
      name,
      FREEZERS[this.#kind].file,
    );
  }

  get createScript(): string {
    const create = `mkdir ${this.#folders}`;
    if (this.#kind === 'v2') return create;
    // A new cpuset has no processors and no memory nodes.
    return `${create}
      echo ${CPU_SHARES} >${shellWord(join(ownFolder('cpu'), this.#name, 'cpu.shares'))}
      for group in ${this.#folders}; do
        for file in cpuset.cpus cpuset.mems; do [ ! -e "$group/$file" ] || cat "$group/../$file" >"$group/$file"; done
      done`;
  }

  /**
   * Runs a command in it. In version 2, a worker moves the processes to a leaf, and the cgroup itself then
   * takes none.
   */
  get prefix(): readonly string[] {
    const enter = 'echo $$ 2>/dev/null >"$group/cgroup.procs" || echo $$ >"$group/baton-worker/cgroup.procs"';
    return ['sh', '-ec', `for group in ${this.#folders}; do ${enter}; done; exec "$@"`, 'sh'];
  }

  get removeScript(): string {
    return removeCgroupsScript(this.#name);
  }

  /** It cannot be removed while it has a process. */
  get exists(): boolean {
    return existsSync(this.#freezerFile);
  }

  set(state: 'frozen' | 'thawed'): void {
    writeFileSync(this.#freezerFile, FREEZERS[this.#kind][state]);
  }
}
