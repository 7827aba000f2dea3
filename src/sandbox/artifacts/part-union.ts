/**
 * The entries of all parts of a tree together: parts may have only directories in common, and the limits
 * apply to their sum.
 */
import { chmod, lchown, stat, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import type { UnpackedLimits } from './extract.ts';
import type { Listing, Tree } from './part-files.ts';

const USUAL_MODE = 0o755;

export class PartUnion {
  readonly #limits: UnpackedLimits;
  /** With the permissions that all parts grant. */
  readonly #directories = new Map<string, number>();
  readonly #others = new Set<string>();
  readonly #symbolicLinks = new Map<string, string>();
  #bytes = 0;

  constructor(limits: UnpackedLimits) {
    this.#limits = limits;
  }

  get directories(): number {
    return this.#directories.size;
  }

  /**
   * The limits for a further part, which may repeat the directories. Parts that are unpacked at the same time
   * each get all of it.
   */
  get remaining(): UnpackedLimits {
    return { bytes: this.#limits.bytes - this.#bytes, files: this.#limits.files - this.#others.size };
  }

  /**
   * A listing has all directories above its entries, so a path through another part's link is an overlap too.
   * @throws BatonError
   */
  add({ directories, files, hardLinks, symbolicLinks, bytes }: Listing): void {
    for (const [path, mode] of directories) {
      if (this.#others.has(path)) throw overlap(path);
      this.#directories.set(path, mode & (this.#directories.get(path) ?? mode));
    }
    for (const [path] of [...files, ...hardLinks, ...symbolicLinks]) {
      if (this.#others.has(path) || this.#directories.has(path)) throw overlap(path);
      this.#others.add(path);
    }
    for (const [path, target] of symbolicLinks) this.#symbolicLinks.set(path, target);
    this.#bytes += bytes;
    if (this.remaining.bytes < 0 || this.remaining.files < this.directories)
      throw new BatonError('too-large', 'the unpacked artifact exceeds the size or file limit');
  }

  /** Call it when no part is being written: links come last, so that nothing is written through one. */
  async complete({ root, owner }: Tree): Promise<void> {
    for (const [name, mode] of this.#directories) {
      if ((mode & USUAL_MODE) === USUAL_MODE) continue;
      const path = join(root, name);
      await chmod(path, (await stat(path)).mode & (mode | 0o700));
    }
    for (const [name, target] of this.#symbolicLinks) await symlink(target, join(root, name));
    if (owner === undefined) return;
    for (const name of [...this.#symbolicLinks.keys(), '.']) await lchown(join(root, name), owner, owner);
  }
}

const overlap = (path: string): BatonError => new BatonError('damaged', `parts overlap at ${path}`);
