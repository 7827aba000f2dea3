/**
 * Records which parts a worker's trees have. Each artifact has a directory here, with a summary and one
 * listing for each part.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import * as z from 'zod';
import type { SharedFiles } from '../../core/worker/cache-policy.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import { isDigest, type Digest } from '../../lib/ids.ts';
import { syncPath, syncTree } from '../../os/sync-tree.ts';
import { BELOW, layersOf } from '../layers.ts';
import type { AssembledTree, UnpackedPart } from './assembly.ts';
import { BLOCK_BYTES } from './extract.ts';
import { fileBytesOf, linkedBytesOf, type Listing } from './part-files.ts';
import { runJob } from './part-threads.ts';
import type { TreeSize } from './trees.ts';

/** A program that changes a file does so in each of its trees, so further copies are not worth a try. */
const MAX_COPIES_TRIED = 2;

interface IndexedPart extends SharedFiles {
  readonly packedBytes: number;
  /** The path from the tree to the layer that has its files. */
  readonly layer?: string | undefined;
  /** The CRC-32 of its listing. */
  readonly checksum?: number | undefined;
}

interface IndexedLayer {
  readonly path: string;
  readonly artifact: Digest;
  readonly parts: readonly Digest[];
  readonly bytes: number;
}

interface TreeSummary {
  readonly isReadOnly: boolean;
  /** Of its directories, listings and copied files, which no other tree shares. */
  readonly ownBytes: number;
  readonly parts: Readonly<Record<Digest, IndexedPart>>;
}

const summarySchema = z.object({
  isReadOnly: z.boolean(),
  ownBytes: z.number(),
  parts: z.record(
    z.string(),
    z.object({
      id: z.string(),
      bytes: z.number(),
      packedBytes: z.number(),
      layer: z.string().optional(),
      checksum: z.number().optional(),
    }),
  ),
});

interface IndexedTree extends TreeSummary {
  readonly root: string;
}

export class PartIndex {
  readonly #directory: string;
  readonly #isReadOnly: boolean;
  readonly #summary: string;
  /** Complete trees, by artifact; the newest last. */
  readonly #trees = new Map<Digest, IndexedTree>();
  /**
   * Parts that were found damaged. Their other copies may come from the damaged one, so each is verified
   * before it is reused.
   */
  readonly #doubted = new Set<Digest>();

  constructor(directory: string, isReadOnly: boolean) {
    this.#directory = directory;
    this.#isReadOnly = isReadOnly;
    // Until release 0.7, read-only trees had hard links instead of layers. With two names, no release adopts
    // a tree of the other form.
    this.#summary = isReadOnly ? 'layered.json' : 'summary.json';
  }

  get(artifact: Digest): IndexedTree | undefined {
    return this.#trees.get(artifact);
  }

  sizeOf(artifact: Digest): TreeSize | undefined {
    const tree = this.#trees.get(artifact);
    const shared = tree?.isReadOnly === true ? Object.values(tree.parts) : [];
    return tree && { bytes: tree.ownBytes, shared };
  }

  /** One row for each layer of each tree. */
  layers(): readonly IndexedLayer[] {
    return [...this.#trees].flatMap(([artifact, { root, parts }]) =>
      layersIn(parts).map((layer) => {
        const own = Object.entries(parts).filter(([, part]) => part.layer === layer);
        const bytes = own.reduce((sum, [, part]) => sum + part.bytes, 0);
        return { path: resolve(root, layer), artifact, parts: own.map(([part]) => part as Digest), bytes };
      }),
    );
  }

  /** The layers that have none but these parts, the largest first. */
  layersWithin(parts: readonly Digest[]): readonly IndexedLayer[] {
    const within = this.layers().filter((layer) => layer.parts.every((part) => parts.includes(part)));
    return within.sort((a, b) => b.bytes - a.bytes);
  }

  /** The tree was renamed. */
  move(artifact: Digest, root: string): void {
    const tree = this.#trees.get(artifact);
    if (tree !== undefined) this.#trees.set(artifact, { ...tree, root });
  }

  /**
   * For a synced tree of an earlier process.
   * @returns false: do not use the tree. It may share files with others, and this worker may have lost its
   *   jails
   */
  adopt(artifact: Digest, root: string): boolean {
    const directory = join(this.#directory, artifact);
    if (!existsSync(directory)) return true;
    try {
      const summary = summarySchema.parse(JSON.parse(readFileSync(join(directory, this.#summary), 'utf8')));
      if (summary.isReadOnly !== this.#isReadOnly) return false;
      const layers = layersIn(summary.parts).map((layer) => join(root, layer));
      if (layersOf(root).slice(1).join() !== layers.join() || !layers.every(existsSync)) return false;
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
  async add(artifact: Digest, root: string, tree: AssembledTree): Promise<void> {
    const directory = join(this.#directory, artifact);
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const parts: Record<Digest, IndexedPart> = {};
    let ownBytes = BLOCK_BYTES * tree.directories;
    for (const [part, { root: holder, listing, filesId, packedBytes }] of tree.parts) {
      const text = JSON.stringify(listing);
      await writeFile(join(directory, `${part}.json`), text);
      const layer = holder === tree.root ? undefined : relative(root, holder);
      const linkedBytes = this.#isReadOnly ? linkedBytesOf(listing) : 0;
      const bytes = layer === undefined ? linkedBytes : fileBytesOf(listing);
      const directoryBytes = layer === undefined ? 0 : BLOCK_BYTES * listing.directories.length;
      ownBytes += text.length + fileBytesOf(listing) - bytes;
      parts[part] = { id: filesId, bytes: bytes + directoryBytes, packedBytes, layer, checksum: crc32(text) };
    }
    const summary: TreeSummary = { isReadOnly: this.#isReadOnly, ownBytes, parts };
    await writeFile(join(directory, BELOW), JSON.stringify(layersIn(parts)));
    await writeFile(join(directory, this.#summary), JSON.stringify(summary));
    this.#trees.set(artifact, { root, ...summary });
  }

  async sync(artifact: Digest): Promise<void> {
    if (!this.#trees.has(artifact)) return;
    await syncTree(join(this.#directory, artifact));
    await syncPath(this.#directory);
  }

  async remove(artifact: Digest): Promise<void> {
    this.#trees.delete(artifact);
    for (const part of this.#doubted) if (this.holdersOf(part).length === 0) this.#doubted.delete(part);
    await rm(join(this.#directory, artifact), { recursive: true, force: true });
  }

  /** The artifacts whose trees have the part, the newest first. */
  holdersOf(part: Digest): readonly Digest[] {
    return [...this.#trees].flatMap(([artifact, { parts }]) => (part in parts ? artifact : [])).reverse();
  }

  async *copiesOf(part: Digest): AsyncGenerator<UnpackedPart> {
    for (const artifact of this.holdersOf(part).slice(0, MAX_COPIES_TRIED)) {
      const copy = await this.copyIn(artifact, part).catch(() => undefined);
      if (copy !== undefined) yield copy;
    }
  }

  /** @throws if the tree is being removed, or this copy is found damaged */
  async copyIn(artifact: Digest, part: Digest): Promise<UnpackedPart> {
    const copy = await this.#read(artifact, part);
    if (this.#doubted.has(part)) await this.#run('verify', copy);
    return copy;
  }

  /** Reads all files of the artifact's tree. @returns the first damage */
  async findDamage(artifact: Digest): Promise<string | undefined> {
    let damage: string | undefined;
    for (const part of Object.keys(this.#trees.get(artifact)?.parts ?? {}).filter(isDigest))
      try {
        const copy = await this.#read(artifact, part);
        if (!(await this.#wasWritten(copy))) await this.#run('verify', copy);
      } catch (error) {
        this.#doubted.add(part);
        damage ??= explain(error);
      }
    return damage;
  }

  /** Without jails, a program may change its own files. */
  async #wasWritten(copy: UnpackedPart): Promise<boolean> {
    return !this.#isReadOnly && (await this.#run('check', copy).catch(() => undefined)) === undefined;
  }

  #run(kind: 'check' | 'verify', { root, listing }: UnpackedPart): Promise<Listing> {
    return runJob({ kind, tree: { root, isReadOnly: this.#isReadOnly }, listing });
  }

  async #read(artifact: Digest, part: Digest): Promise<UnpackedPart> {
    const text = await readFile(join(this.#directory, artifact, `${part}.json`), 'utf8');
    const tree = this.#trees.get(artifact);
    const files = tree?.parts[part];
    if (tree === undefined || files === undefined) throw new BatonError('not-found', 'the tree was removed');
    if (files.checksum !== undefined && files.checksum !== crc32(text))
      throw new BatonError('damaged', `the listing of part ${part} fails its checksum`);
    const root = resolve(tree.root, files.layer ?? '.');
    return { root, listing: JSON.parse(text) as Listing, packedBytes: files.packedBytes, filesId: files.id };
  }
}

function layersIn(parts: TreeSummary['parts']): readonly string[] {
  return [...new Set(Object.values(parts).flatMap(({ layer }) => layer ?? []))];
}
