/** A memory cgroup and a file system of fixed sizes, for a test host. It needs root. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmdirSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { textOf } from '../../src/os/kernel-files.ts';
import { cgroupMembers } from '../../src/sandbox/process/cgroup.ts';

const MIB = 1_048_576;
const OWN_V1 = /^\d+:memory:(\/.*)$/m.exec(textOf('/proc/self/cgroup'))?.[1];

export const canMakeSmallMachine: boolean =
  process.geteuid?.() === 0 && existsSync('/dev/loop-control') && spawnSync('mkfs.ext4', ['-V']).status === 0;

export class MemoryCgroup {
  readonly #folder: string;

  constructor(name: string, limitMiB: number) {
    // In version 2, a cgroup with processes cannot have children with limits.
    this.#folder = join('/sys/fs/cgroup', OWN_V1 === undefined ? '' : join('memory', OWN_V1), name);
    mkdirSync(this.#folder);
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
    return foldersBelow(this.#folder).every((folder) => cgroupMembers(folder).length === 0);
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

/** A tmpfs would count as memory, so it is ext4 in a sparse file. */
export class SmallDisk {
  readonly #directory: string;

  constructor(directory: string, sizeMiB: number) {
    this.#directory = directory;
    mkdirSync(directory);
    execFileSync('mkfs.ext4', ['-q', `${directory}.image`, `${sizeMiB}M`], { stdio: 'pipe' });
    execFileSync('mount', ['-o', 'loop', `${directory}.image`, directory]);
  }

  usedMiB(): number {
    const { blocks, bfree, bsize } = statfsSync(this.#directory);
    return Math.round(((blocks - bfree) * bsize) / MIB);
  }

  remove(): void {
    execFileSync('umount', ['--lazy', this.#directory]);
  }
}

export function anonymousMiBOf(pid: number): number {
  return Math.round(Number(/^RssAnon:\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`))?.[1] ?? 0) / 1_024);
}
