/**
 * Limits the CPU time of processes with cgroups, as a container's limit does
 * (https://docs.kernel.org/scheduler/sched-bwc.html,
 * https://docs.kernel.org/admin-guide/cgroup-v2.html#cpu-interface-files).
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import type { Command } from '../../src/hosting/processes.ts';
import { BatonError } from '../../src/lib/errors.ts';

export const PERIOD_US = 100_000;
/** A host weighs as much as this many ordinary processes. */
const HOST_WEIGHT = 32;

interface Hierarchy {
  readonly root: string;
  readonly version: 1 | 2;
}

const words = (path: string): string[] => readFileSync(path, 'utf8').split(/\s+/);

/** @param mounts the text of /proc/mounts. Undefined: no hierarchy has the CPU controller */
export function cpuHierarchy(mounts: string): Hierarchy | undefined {
  for (const line of mounts.split('\n')) {
    const [, root = '', type, options = ''] = line.split(' ');
    if (type === 'cgroup' && options.split(',').includes('cpu')) return { root, version: 1 };
    if (type === 'cgroup2' && words(join(root, 'cgroup.controllers')).includes('cpu'))
      return { root, version: 2 };
  }
  return undefined;
}

function refusal(reason: string, cause?: unknown): BatonError {
  const hint = 'run it as root, on a machine with a writable CPU controller of cgroup v1 or v2';
  return new BatonError('unsupported', `cannot limit the CPU: ${reason}`, { hint, cause });
}

/** One cgroup. */
export class CpuLimit {
  readonly #root: string;
  readonly #version: Hierarchy['version'];
  readonly #directory: string;

  /** @param share of one core @throws BatonError `unsupported` */
  constructor(
    name: string,
    share: number,
    hierarchy: Hierarchy | undefined = cpuHierarchy(readFileSync('/proc/mounts', 'utf8')),
  ) {
    if (hierarchy === undefined) throw refusal('no cgroup hierarchy has the cpu controller');
    this.#root = hierarchy.root;
    this.#version = hierarchy.version;
    this.#directory = join(hierarchy.root, `baton-chaos-${process.pid}-${name}`);
    try {
      this.#create(hierarchy.version, Math.round(share * PERIOD_US));
    } catch (cause) {
      if (existsSync(this.#directory)) rmdirSync(this.#directory);
      throw refusal(`cannot create ${this.#directory}`, cause);
    }
  }

  #create(version: Hierarchy['version'], quotaUs: number): void {
    const enabled = join(this.#root, 'cgroup.subtree_control');
    if (version === 2 && !words(enabled).includes('cpu')) writeFileSync(enabled, '+cpu');
    mkdirSync(this.#directory);
    if (version === 2) return this.#write('cpu.max', `${quotaUs} ${PERIOD_US}`);
    this.#write('cpu.cfs_period_us', `${PERIOD_US}`);
    this.#write('cpu.cfs_quota_us', `${quotaUs}`);
  }

  /** With all its threads. */
  add(pid: number): void {
    this.#write('cgroup.procs', `${pid}`);
  }

  /** Lets it stand for a host, which gets its share also on a busy machine. */
  reserve(): void {
    if (this.#version === 1) return this.#write('cpu.shares', `${HOST_WEIGHT * 1_024}`);
    this.#write('cpu.weight', `${HOST_WEIGHT * 100}`);
    // A worker puts its jails beside a shared cgroup that has no memory limit
    // (src/sandbox/jail/cgroup-home.ts).
    this.#write('memory.max', `${totalmem()}`);
  }

  /** The command runs in it from its start. */
  around({ file, args }: Command): Command {
    const procs = join(this.#directory, 'cgroup.procs');
    return { file: '/bin/sh', args: ['-c', 'echo $$ >"$0" && exec "$@"', procs, file, ...args] };
  }

  /** The number of periods in which its processes reached the limit. */
  get throttledPeriods(): number {
    const stat = words(join(this.#directory, 'cpu.stat'));
    return Number(stat[stat.indexOf('nr_throttled') + 1]);
  }

  /** Its processes continue without a limit. */
  remove(): void {
    this.#removeTree(this.#directory);
  }

  #removeTree(directory: string): void {
    for (const entry of readdirSync(directory, { withFileTypes: true }))
      if (entry.isDirectory()) this.#removeTree(join(directory, entry.name));
    for (const pid of words(join(directory, 'cgroup.procs')).filter(Boolean)) {
      try {
        writeFileSync(join(this.#root, 'cgroup.procs'), pid);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
    }
    rmdirSync(directory);
  }

  #write(file: string, value: string): void {
    writeFileSync(join(this.#directory, file), value);
  }
}
