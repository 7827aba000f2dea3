/** Records which parts a worker's trees have. Each artifact has a directory here, with a summary and one listing for each part. */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { SharedFiles } from '../../core/worker/cache-policy.ts';
import { isDigest, type Digest } from '../../lib/ids.ts';
import { syncPath, syncTree } from '../../os/sync-tree.ts';
import type { AssembledTree, UnpackedPart } from './assembly.ts';
import { BLOCK_BYTES } from './extract.ts';
import { fileBytesOf, linkedBytesOf, type Listing } from './part-files.ts';
import type { TreeSize } from './trees.ts';

const SUMMARY = 'summary.json';
/** A program that changes a file does so in each of its trees, so further copies are not worth a try. */
const MAX_COPIES_TRIED = 2;

interface TreeSummary {
  readonly isReadOnly: boolean;
  /** Undefined: from release 0.6, which linked all files of a read-only tree. */
  readonly copiesOwnFiles?: true;
  /** Of its directories, listings and copied files, which no other tree shares. */
  readonly ownBytes: number;
  readonly mask?: SharedFiles | undefined;
  readonly parts: Readonly<Record<Digest, SharedFiles & { readonly packedBytes: number }>>;
}

interface IndexedTree extends TreeSummary {
  readonly root: string;
}

export class PartIndex {
  readonly #directory: string;
  readonly #isReadOnly: boolean;
  /** Complete trees, by artifact; the newest last. */
  readonly #trees = new Map<Digest, IndexedTree>();

  constructor(directory: string, isReadOnly: boolean) {
    this.#directory = directory;
    this.#isReadOnly = isReadOnly;
  }

  get(artifact: Digest): IndexedTree | undefined {
    return this.#trees.get(artifact);
  }

  sizeOf(artifact: Digest): TreeSize | undefined {
    const tree = this.#trees.get(artifact);
    const shared = tree?.isReadOnly === true ? [Object.values(tree.parts), tree.mask ?? []].flat() : [];
    return tree && { bytes: tree.ownBytes, shared };
  }

  /** The tree was renamed. */
  move(artifact: Digest, root: string): void {
    const tree = this.#trees.get(artifact);
    if (tree !== undefined) this.#trees.set(artifact, { ...tree, root });
  }

  /**
   * For a synced tree of an earlier process.
   * @returns false: do not use the tree. It may have links to the files of others, and this worker may have lost its jails
   */
  adopt(artifact: Digest, root: string): boolean {
    const directory = join(this.#directory, artifact);
    if (!existsSync(directory)) return true;
    try {
      const summary = JSON.parse(readFileSync(join(directory, SUMMARY), 'utf8')) as TreeSummary;
      if (summary.isReadOnly !== this.#isReadOnly) return false;
      if (summary.isReadOnly && summary.copiesOwnFiles !== true) return false;
      this.#trees.set(artifact, { root, ...summary });
      return true;
    } catch {
      return false;
    }
  }

  /** Removes the records of trees that were not adopted. */
  prune(): void {
    for (const name of existsSync(this.#directory) ? readdirSync(this.#directory) : [])
      if (!isDigest(name) || !this.#trees.has(name)) rmSync(join(this.#directory, name), { recursive: true });
  }

  /** @param root where the tree will be */
  async add(
    artifact: Digest,
    root: string,
    tree: AssembledTree,
    mask: SharedFiles | undefined,
  ): Promise<void> {
    const directory = join(this.#directory, artifact);
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const parts: Record<Digest, TreeSummary['parts'][Digest]> = {};
    let ownBytes = BLOCK_BYTES * tree.directories;
    for (const [part, { listing, filesId, packedBytes }] of tree.parts) {
      const text = JSON.stringify(listing);
      await writeFile(join(directory, `${part}.json`), text);
      const bytes = this.#isReadOnly ? linkedBytesOf(listing) : 0;
      ownBytes += text.length + fileBytesOf(listing) - bytes;
      parts[part] = { id: filesId, bytes, packedBytes };
    }
    const summary: TreeSummary = {
      isReadOnly: this.#isReadOnly,
      copiesOwnFiles: true,
      ownBytes,
      mask,
      parts,
    };
    await writeFile(join(directory, SUMMARY), JSON.stringify(summary));
    this.#trees.set(artifact, { root, ...summary });
  }

  async sync(artifact: Digest): Promise<void> {
    if (!this.#trees.has(artifact)) return;
    await syncTree(join(this.#directory, artifact));
    await syncPath(this.#directory);
  }

  async remove(artifact: Digest): Promise<void> {
    this.#trees.delete(artifact);
    await rm(join(this.#directory, artifact), { recursive: true, force: true });
  }

  /** The artifacts whose trees have the part, the newest first. */
  holdersOf(part: Digest): readonly Digest[] {
    return [...this.#trees].flatMap(([artifact, { parts }]) => (part in parts ? artifact : [])).reverse();
  }

  async *copiesOf(part: Digest): AsyncGenerator<UnpackedPart> {
    for (const artifact of this.holdersOf(part).slice(0, MAX_COPIES_TRIED)) {
      const listing = await readFile(join(this.#directory, artifact, `${part}.json`), 'utf8')
        .then((text) => JSON.parse(text) as Listing)
        .catch(() => undefined);
      // The tree may have been removed meanwhile.
      const tree = this.#trees.get(artifact);
      const files = tree?.parts[part];
      if (listing !== undefined && tree !== undefined && files !== undefined)
        yield { root: tree.root, listing, packedBytes: files.packedBytes, filesId: files.id };
    }
  }
}
