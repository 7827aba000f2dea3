/** A file system of a fixed size, for a test host. It needs root. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, statfsSync } from 'node:fs';
import { textOf } from '../../src/os/kernel-files.ts';
import { MIB } from '../../src/lib/quantities.ts';

export const canMakeSmallMachine: boolean =
  process.geteuid?.() === 0 && existsSync('/dev/loop-control') && spawnSync('mkfs.ext4', ['-V']).status === 0;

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
