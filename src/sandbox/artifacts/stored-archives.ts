/**
 * The archives of a worker's small artifacts. They stay beside their trees, so a fresh tree needs no
 * download.
 */
import { mkdtemp, readFile, rename } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import type { ArtifactSource } from '../../ports/artifact-peers.ts';
import type { ArtifactStore } from '../../ports/artifact-store.ts';
import { notProvided } from './assembly.ts';
import { extract, extractFiles, isDiskFull, unpackError, type UnpackedLimits } from './extract.ts';
import type { FetchProgress } from './fetch-progress.ts';
import { removeTree } from './remove-tree.ts';

export class StoredArchives {
  readonly #prefix: string;
  readonly #store: ArtifactStore;
  readonly #source: ArtifactSource;
  readonly #limits: UnpackedLimits;
  readonly #owner: number | undefined;
  readonly #sizes = new Map<Digest, number>();

  /**
   * @param prefix of the paths of unfinished trees
   * @param owner the user and group of the unpacked files
   */
  constructor(
    prefix: string,
    store: ArtifactStore,
    source: ArtifactSource,
    limits: UnpackedLimits,
    owner: number | undefined,
  ) {
    this.#owner = owner;
    this.#prefix = prefix;
    this.#store = store;
    this.#source = source;
    this.#limits = limits;
    for (const { digest, bytes } of store.list()) this.#sizes.set(digest, bytes);
  }

  get sizes(): ReadonlyMap<Digest, number> {
    return this.#sizes;
  }

  remove(digest: Digest): Promise<void> {
    this.#sizes.delete(digest);
    return this.#store.remove(digest);
  }

  /** Fetches the archive if it is missing or damaged. @returns the size of the tree */
  async unpack(
    digest: Digest,
    tree: string,
    sources: readonly string[],
    progress: FetchProgress,
  ): Promise<number> {
    try {
      if (this.#store.has(digest)) return await this.#extract(digest, tree, progress);
    } catch (error) {
      if (!isBatonError(error, 'damaged')) throw error;
    }
    await this.#fetch(digest, sources, progress);
    return this.#extract(digest, tree, progress);
  }

  /** Compares a read-only tree with its archive. @returns the first difference */
  async findDamage(digest: Digest, tree: string): Promise<string | undefined> {
    const beside = resolve(await mkdtemp(this.#prefix));
    try {
      const { files, links } = await extractFiles(this.#store.read(digest), beside, this.#limits, false);
      for (const [path, checksum] of files) {
        if (links.hard.has(path) || links.symbolic.has(path)) continue;
        const name = relative(beside, path);
        if (crc32(await readFile(join(tree, name))) !== checksum) return `${name} fails its checksum`;
      }
      return undefined;
    } catch (error) {
      return isDiskFull(error) ? undefined : explain(error);
    } finally {
      await removeTree(beside);
    }
  }

  async #fetch(digest: Digest, sources: readonly string[], progress: FetchProgress): Promise<void> {
    let last: unknown;
    for (const source of sources) {
      try {
        const content = this.#source.fetch(source, digest, source === sources.at(-1));
        await this.#store.put(progress.of('fetching', content), digest);
        return;
      } catch (error) {
        // Another replica would not help.
        if (error instanceof BatonError && isDiskFull(error.cause)) throw error;
        last = error;
      }
    }
    throw notProvided(`artifact ${digest.slice(0, 12)}`, last);
  }

  async #extract(digest: Digest, tree: string, progress: FetchProgress): Promise<number> {
    const beside = await mkdtemp(this.#prefix);
    try {
      const content = progress.of('unpacking', this.#store.read(digest));
      const bytes = await extract(content, beside, this.#limits, this.#owner);
      await rename(beside, tree);
      this.#sizes.set(digest, this.#store.bytesOf(digest));
      return bytes;
    } catch (cause) {
      await removeTree(beside);
      // Nothing else would remove the archive of an artifact that was never unpacked.
      if (!this.#sizes.has(digest)) await this.#store.remove(digest);
      throw unpackError('the artifact', cause);
    }
  }
}
