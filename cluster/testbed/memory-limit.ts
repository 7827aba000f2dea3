/** A memory cgroup that stands for a host of a fixed size. It needs root. */
import { existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BatonError } from '../../src/lib/errors.ts';
import { textOf } from '../../src/os/kernel-files.ts';
import { MIB } from '../../src/lib/quantities.ts';

const OWN_V1 = /^\d+:memory:(\/.*)$/m.exec(textOf('/proc/self/cgroup'))?.[1];

/** The processes that the kernel has killed for lack of memory, on the whole machine since its boot. */
export function kernelKills(): number {
  return Number(/^oom_kill (\d+)$/m.exec(textOf('/proc/vmstat'))?.[1]);
}

export class MemoryCgroup {
  readonly #folder: string;

  /** @throws BatonError `unsupported` */
  constructor(name: string, limitMiB: number) {
    // In version 2, a cgroup with processes cannot have children with limits.
    this.#folder = join('/sys/fs/cgroup', OWN_V1 === undefined ? '' : join('memory', OWN_V1), name);
    try {
      mkdirSync(this.#folder);
    } catch (cause) {
      const hint = 'run it as root, on a machine with a writable memory controller of cgroup v1 or v2';
      throw new BatonError('unsupported', `cannot limit the memory: cannot create ${this.#folder}`, {
        hint,
        cause,
      });
    }
    this.#set(OWN_V1 === undefined ? 'memory.max' : 'memory.limit_in_bytes', limitMiB * MIB);
    this.#set(OWN_V1 === undefined ? 'memory.swap.max' : 'memory.swappiness', 0);
  }

  /** Runs the command that follows it in this cgroup. */
  get prefix(): readonly string[] {
    const leaf = join(this.#folder, 'host');
    if (!existsSync(leaf)) {
      if (OWN_V1 === undefined)
        writeFileSync(join(this.#folder, 'cgroup.subtree_control'), '+memory +pids +cpu');
      mkdirSync(leaf);
    }
    return ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(leaf, 'cgroup.procs')];
  }

  /** Memory that the kernel cannot take back. */
  anonymousMiB(): number {
    const counts = OWN_V1 === undefined ? /^(?:anon|shmem) (\d+)$/gm : /^total_(?:rss|shmem) (\d+)$/gm;
    const found = [...textOf(join(this.#folder, 'memory.stat')).matchAll(counts)];
    return Math.round(found.reduce((sum, [, bytes]) => sum + Number(bytes), 0) / MIB);
  }

  isEmpty(): boolean {
    return foldersBelow(this.#folder).every((folder) => textOf(join(folder, 'cgroup.procs')) === '');
  }

  remove(): void {
    for (const folder of foldersBelow(this.#folder)) rmdirSync(folder);
  }

  #set(key: string, value: number): void {
    if (existsSync(join(this.#folder, key))) writeFileSync(join(this.#folder, key), String(value));
  }
}

/** The deepest first, and itself last. */
function foldersBelow(folder: string): string[] {
  const children = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return [...children.flatMap(({ name }) => foldersBelow(join(folder, name))), folder];
}
