/**
 * Hides the hard links between trees from jails. A mask is a layer of the jail's overlay, with a stub for each file that trees may share.
 * A stub has one link, and no deployment changes it. Artifacts with the same packages have one mask, so an edit of a source creates none.
 *
 * Each artifact has a symbolic link here that leads to its mask.
 */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readlinkSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { SharedFiles } from '../../core/worker/cache-policy.ts';
import { explain } from '../../lib/errors.ts';
import { isDigest, type Digest } from '../../lib/ids.ts';
import { syncPath, syncTree } from '../../os/sync-tree.ts';
import type { Logger } from '../../ports/system.ts';
import { isMasked, lacksMasks, masksBeside } from '../linked-files.ts';
import type { AssembledTree } from './assembly.ts';
import { BLOCK_BYTES } from './extract.ts';
import type { Listing } from './part-files.ts';
import { runJob, THREADS } from './part-threads.ts';
import { removeTree } from './remove-tree.ts';

export class Masks {
  readonly #directory: string;
  readonly #logger: Logger | undefined;
  /** The name of each artifact's mask. */
  readonly #names = new Map<Digest, string>();
  readonly #unsynced = new Set<string>();

  /** @param trees their directory */
  constructor(trees: string, logger: Logger | undefined) {
    this.#directory = masksBeside(trees);
    this.#logger = logger;
  }

  #at(name: string): string {
    return join(this.#directory, name);
  }

  /** Removes the masks of an earlier process, except those of these artifacts. */
  keepOnly(isKept: (artifact: Digest) => boolean): void {
    const names = existsSync(this.#directory) ? readdirSync(this.#directory) : [];
    for (const artifact of names.filter(isDigest))
      if (isKept(artifact)) this.#names.set(artifact, readlinkSync(this.#at(artifact)));
      else rmSync(this.#at(artifact));
    // If a removal fails, the next start tries again.
    for (const name of names) if (!isDigest(name)) this.#removeUnused(name).catch(() => undefined);
  }

  /** @returns the disk space of the mask; undefined: the tree has none */
  async add(artifact: Digest, { root, parts }: AssembledTree): Promise<SharedFiles | undefined> {
    const masked = [...parts].filter(([, { listing }]) => listing.files.some(([name]) => isMasked(name)));
    if (masked.length === 0) return undefined;
    const digests = masked.map(([part]) => part).sort();
    const listings = masked.map(([, { listing }]) => listing);
    const name = `mask-${createHash('sha256').update(digests.join()).digest('hex')}`;
    this.#names.set(artifact, name);
    try {
      if (!existsSync(this.#at(name))) await this.#create(name, root, listings);
    } catch (error) {
      if (!lacksMasks(error)) throw error;
      this.#logger?.warn({ artifact, error: explain(error) }, 'jails will see the hard links of packages');
      return undefined;
    }
    if (!existsSync(this.#at(artifact))) symlinkSync(name, this.#at(artifact));
    const directories = listings.reduce((sum, listing) => sum + listing.directories.length, 0);
    return { id: name, bytes: BLOCK_BYTES * directories };
  }

  async #create(name: string, root: string, listings: readonly Listing[]): Promise<void> {
    const mask = this.#at(randomUUID());
    mkdirSync(mask, { recursive: true, mode: 0o700 });
    const waiting = listings.values();
    const work = async (): Promise<void> => {
      for (const listing of waiting)
        await runJob({ kind: 'mask', tree: { root, isReadOnly: true }, listing, mask });
    };
    const jobs = Array.from({ length: THREADS }, work);
    try {
      await Promise.all(jobs);
      // Another artifact with these packages may have been faster.
      if (!existsSync(this.#at(name))) renameSync(mask, this.#at(name));
      this.#unsynced.add(name);
    } finally {
      await Promise.allSettled(jobs);
      await removeTree(mask);
    }
  }

  async sync(artifact: Digest): Promise<void> {
    const name = this.#names.get(artifact);
    if (name === undefined) return;
    if (this.#unsynced.has(name)) await syncTree(this.#at(name));
    this.#unsynced.delete(name);
    await syncPath(this.#directory);
  }

  /** Call it when the artifact has no tree left. */
  async remove(artifact: Digest): Promise<void> {
    const name = this.#names.get(artifact);
    if (name === undefined) return;
    this.#names.delete(artifact);
    rmSync(this.#at(artifact), { force: true });
    await this.#removeUnused(name);
  }

  async #removeUnused(name: string): Promise<void> {
    if ([...this.#names.values()].includes(name) || !existsSync(this.#at(name))) return;
    this.#unsynced.delete(name);
    // Renamed first, so that no new tree gets a partly removed mask.
    const beside = this.#at(randomUUID());
    renameSync(this.#at(name), beside);
    await removeTree(beside);
  }
}
