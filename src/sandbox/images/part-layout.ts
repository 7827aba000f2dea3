/**
 * The OCI layout of an image that replicas keep in parts. A part whose files are known is fetched only when
 * one of them is needed.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { assemble, type AssemblyOptions } from '../artifacts/assembly.ts';
import { joinLayer, storedPaths, type Layer } from '../../os/layer-pieces.ts';

const BLOB = /^blobs\/sha256\/[0-9a-f]{64}$/;
export const TOP_FILES: readonly string[] = ['oci-layout', 'index.json'];

/** The paths in each part. Each blob among them has matched its digest. */
export type PartFiles = Record<Digest, readonly string[]>;
export type PartSource = Pick<AssemblyOptions, 'source' | 'replicas' | 'progress' | 'logger' | 'signal'>;

export class PartLayout {
  readonly directory: string;
  readonly files: PartFiles = {};
  readonly #from: PartSource;
  readonly #absent: Set<Digest>;
  #bytesLeft: number = limits.imageBytes;

  /** @param known from other images */
  constructor(directory: string, parts: readonly Digest[], known: PartFiles, from: PartSource) {
    this.directory = directory;
    this.#from = from;
    this.#absent = new Set(parts);
    for (const part of parts) if (known[part] !== undefined) this.files[part] = known[part];
  }

  /** Fetches the parts with these paths, and all unknown parts. */
  async fetch(paths: readonly string[]): Promise<void> {
    const isNeeded = (part: Digest): boolean => this.files[part]?.some((one) => paths.includes(one)) ?? true;
    const needed = [...this.#absent].filter(isNeeded);
    if (needed.length > 0) await this.#add(needed);
    this.demand(paths);
  }

  /** Also joins those that are in pieces. */
  async fetchLayers(layers: readonly Layer[]): Promise<void> {
    const distinct = new Map(layers.map((layer) => [`${layer.digest} ${storedPaths(layer).join()}`, layer]));
    // A layer may repeat its pieces, so their size does not bound its own.
    if ([...distinct.values()].reduce((sum, { size }) => sum + Math.abs(size), 0) > limits.imageBytes)
      throw new BatonError('too-large', 'the layers of the image exceed the size limit');
    await this.fetch(layers.flatMap(storedPaths));
    for (const layer of distinct.values())
      await joinLayer(this.directory, layer, () => {
        this.#from.signal?.throwIfAborted();
        return this.#from.progress.advance('unpacking', 0);
      });
  }

  /** @throws BatonError `damaged` unless each path is in exactly one part */
  demand(paths: readonly string[]): void {
    for (const path of new Set(paths)) {
      const { length } = Object.values(this.files).filter((names) => names.includes(path));
      if (length === 0) throw new BatonError('damaged', `no part of the image has ${path}`);
      if (length > 1) throw new BatonError('damaged', `parts of the image overlap at ${path}`);
    }
  }

  async #add(needed: readonly Digest[]): Promise<void> {
    await mkdir(join(this.directory, 'blobs/sha256'), { recursive: true });
    const { root, parts } = await assemble(needed, {
      prefix: `${this.directory}-`,
      isReadOnly: true,
      limits: { bytes: this.#bytesLeft, files: limits.unpackedFiles },
      ...this.#from,
    });
    for (const [part, { listing }] of parts) {
      const names = listing.files.map(([name]) => name);
      const blobs = names.filter((name) => BLOB.test(name));
      for (const name of blobs) await this.#verify(join(root, name));
      this.files[part] = [...blobs, ...names.filter((name) => TOP_FILES.includes(name))];
      for (const name of this.files[part]) await rename(join(root, name), join(this.directory, name));
      this.#bytesLeft -= listing.bytes;
      this.#absent.delete(part);
    }
    await rm(root, { recursive: true });
  }

  async #verify(blob: string): Promise<void> {
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(blob) as AsyncIterable<Buffer>) {
      hash.update(chunk);
      await this.#from.progress.advance('unpacking', 0);
    }
    if (hash.digest('hex') !== basename(blob))
      throw new BatonError('damaged', `blob ${basename(blob).slice(0, 12)} of the image fails its checksum`);
  }
}
