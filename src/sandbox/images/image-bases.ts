/**
 * Unpacks images that come in parts. The changes up to each large layer, and up to the last one, are kept as
 * a base: a lower layer of the overlays of all images that begin with those layers. An image's own root has
 * only the directories that baton adds.
 *
 *   IB1  an image uses a base only if its own parts have all those layers, so a layer's digest alone gives no
 *        access to it;
 *   IB2  a base stays while an image lists it. The sync of that image covers it.
 */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import type { SharedFiles } from '../../core/worker/cache-policy.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { readImageFile } from './image-files.ts';
import { blobPath, storedPaths } from '../../os/layer-pieces.ts';
import { BELOW, layersOf, ROOTFS } from '../layers.ts';
import { supportsOverlay } from './overlay.ts';
import { PartLayout, TOP_FILES, type PartFiles, type PartSource } from './part-layout.ts';
import { applyLayers, completeImage, LAYOUT, ownImpliedDirectories } from './pull.ts';
import { diskUsage, type ToolOptions } from './tools.ts';

/** Prefix of directories that are being made or removed; a restart deletes them. */
export const UNFINISHED = 'unfinished-';
const BASE = 'base-';
/** Beside an image's root. */
const RECORD = 'parts.json';
/** Beside a base's root. */
const SIZE = 'bytes';
/** A jail looks for a file in each base. */
const MAX_NEW_BASES = 6;
/** No image begins above more, because the options of a mount are limited to 4 KiB. */
const MAX_BASES = 24;

/** Other keys are dropped: umoci ignores the case of keys, and must see the same layers as this module. */
const descriptor = z.object({
  mediaType: z.string(),
  digest: z.string().regex(/^sha256:[0-9a-f]{64}$/),
  size: z.number(),
  annotations: z.record(z.string(), z.string()).nullish(),
});
const indexSchema = z.object({ schemaVersion: z.number(), manifests: z.tuple([descriptor]) });
const manifestSchema = z.object({
  schemaVersion: z.number(),
  config: descriptor,
  layers: z.array(descriptor),
});
const configSchema = z.looseObject({ rootfs: z.looseObject({ diff_ids: z.array(z.string()) }) });

type Descriptor = z.infer<typeof descriptor>;

interface Image {
  readonly index: z.infer<typeof indexSchema>;
  readonly manifest: z.infer<typeof manifestSchema>;
  readonly config: z.infer<typeof configSchema>;
}

interface ImageRecord {
  readonly files: PartFiles;
  /** The id is the name of its directory. */
  readonly bases: readonly SharedFiles[];
  /** The CRC-32 of the other two, on the disk. */
  readonly checksum?: number;
}

const checksumOf = ({ files, bases }: ImageRecord): number => crc32(JSON.stringify([files, bases]));

export class ImageBases {
  readonly #directory: string;
  /** Also of images that are being unpacked. */
  readonly #records = new Map<Digest, ImageRecord>();

  /** @param images those that are complete and synced */
  constructor(directory: string, images: readonly Digest[]) {
    this.#directory = resolve(directory);
    for (const image of images) {
      const record = recordOf(join(directory, image));
      if (record !== undefined) this.#records.set(image, record);
    }
    this.#setAsideUnused();
  }

  of(image: Digest): readonly SharedFiles[] {
    return this.#records.get(image)?.bases ?? [];
  }

  /** The image is gone, or could not be unpacked. */
  async release(image: Digest): Promise<void> {
    if (!this.#records.delete(image)) return;
    for (const path of this.#setAsideUnused()) await rm(path, { recursive: true, force: true });
  }

  /** The image, and those that share a base with it. */
  relativesOf(image: Digest): readonly Digest[] {
    const own = new Set(this.of(image).map(({ id }) => id));
    const sharing = [...this.#records.keys()].filter((other) => this.of(other).some(({ id }) => own.has(id)));
    return [...new Set([image, ...sharing])];
  }

  /**
   * As {@link release}, while sandboxes may still run in the images.
   * @returns the directories to remove after them
   */
  abandon(images: readonly Digest[]): readonly string[] {
    for (const image of images) this.#records.delete(image);
    return this.#setAsideUnused();
  }

  /** IB2. @returns the directories to remove */
  #setAsideUnused(): readonly string[] {
    const used = new Set([...this.#records.values()].flatMap(({ bases }) => bases.map(({ id }) => id)));
    const unused = readdirSync(this.#directory).filter((name) => name.startsWith(BASE) && !used.has(name));
    return unused.map((name) => {
      const gone = this.#at(`${UNFINISHED}${randomUUID()}`);
      renameSync(this.#at(name), gone);
      return gone;
    });
  }

  #at(name: string): string {
    return join(this.#directory, name);
  }

  /** Fetches and unpacks the image into `tool.cwd`. @returns its size on the disk, without its bases */
  async unpack(
    digest: Digest,
    parts: readonly Digest[],
    from: PartSource,
    tool: ToolOptions,
  ): Promise<number> {
    const known = [...this.#records.values()].flatMap(({ files }) => Object.entries(files));
    const layout = new PartLayout(join(tool.cwd, LAYOUT), parts, Object.fromEntries(known), from);
    const image = await readImage(layout);
    const { layers } = image.manifest;
    // The image must have all layers of a base itself, so that a layer's digest alone gives no access to it
    // (IB1).
    layout.demand(layers.flatMap(storedPaths));
    const ids = baseIdsOf(layers);
    const { files } = layout;
    this.#records.set(digest, { files, bases: ids.map((id) => ({ id, bytes: 0 })) });
    await this.#makeRoot(layout, image, ids, tool);
    await completeImage(tool);
    const bases = layersOf(join(tool.cwd, ROOTFS)).slice(1).map(dirname);
    const bytesOf = (base: string): number => Number(readFileSync(join(base, SIZE), 'utf8'));
    const record: ImageRecord = {
      files,
      bases: bases.map((at) => ({ id: basename(at), bytes: bytesOf(at) })),
    };
    await writeFile(join(tool.cwd, RECORD), JSON.stringify({ ...record, checksum: checksumOf(record) }));
    this.#records.set(digest, record);
    return diskUsage('.', tool);
  }

  async #makeRoot(
    layout: PartLayout,
    image: Image,
    ids: readonly string[],
    tool: ToolOptions,
  ): Promise<void> {
    const { layers } = image.manifest;
    const isUsable = (id: string): boolean =>
      existsSync(this.#at(id)) && this.#rootsOf(id).length <= MAX_BASES;
    let applied = ids.findLastIndex(isUsable) + 1;
    const missing = layers.slice(applied);
    await layout.fetchLayers(missing);
    if (applied === 0 && !(await supportsOverlay(LAYOUT, tool))) {
      await selectLayers(layout.directory, image, 0, layers.length);
      return applyLayers(tool);
    }
    const large = missing
      .filter(({ size }) => size >= limits.slowFetchBytes)
      .toSorted((a, b) => b.size - a.size)
      .slice(0, MAX_NEW_BASES);
    for (const [at, id] of ids.entries()) {
      if (![...large, missing.at(-1)].includes(layers[at])) continue;
      await selectLayers(layout.directory, image, applied, at + 1);
      await this.#addBase(id, this.#rootsOf(ids[applied - 1]), tool);
      applied = at + 1;
    }
    await mkdir(join(tool.cwd, ROOTFS));
    await writeFile(join(tool.cwd, BELOW), listOf(this.#rootsOf(ids.at(-1)), tool));
  }

  /** Of the base and of those below it. */
  #rootsOf(id: string | undefined): readonly string[] {
    return id === undefined ? [] : layersOf(join(this.#at(id), ROOTFS));
  }

  /** Applies the selected layers. */
  async #addBase(id: string, below: readonly string[], tool: ToolOptions): Promise<void> {
    const base = join(tool.cwd, id);
    await applyLayers(
      tool,
      below.map((root) => relative(tool.cwd, root)),
    );
    await ownImpliedDirectories(tool);
    // An image may have devices and set-user-ID programs, which the host's users must not reach.
    await mkdir(base, { mode: 0o700 });
    await rename(join(tool.cwd, ROOTFS), join(base, ROOTFS));
    await writeFile(join(base, BELOW), listOf(below, tool));
    await writeFile(join(base, SIZE), String(await diskUsage(id, tool)));
    // Another image may have made it meanwhile.
    if (existsSync(this.#at(id))) await rm(base, { recursive: true });
    else renameSync(base, this.#at(id));
  }
}

/** Images, bases and `cwd` are in one directory, so the paths are the same from each root. */
function listOf(roots: readonly string[], { cwd }: ToolOptions): string {
  return JSON.stringify(roots.map((root) => relative(join(cwd, ROOTFS), root)));
}

/** Undefined: the image did not come in parts, or its record is damaged. */
function recordOf(image: string): ImageRecord | undefined {
  try {
    const record = JSON.parse(readFileSync(join(image, RECORD), 'utf8')) as ImageRecord;
    const isIntact = record.checksum === undefined || record.checksum === checksumOf(record);
    return isIntact && Array.isArray(record.bases) ? record : undefined;
  } catch {
    return undefined;
  }
}

/** @param image its directory */
export const hasBases = (image: string): boolean => (recordOf(image)?.bases.length ?? 0) > 0;

/**
 * Whether the notes beside its bases agree with its record. Further images are built from them.
 * @param image its directory
 */
export function hasIntactBases(image: string): boolean {
  const bases = recordOf(image)?.bases ?? [];
  const at = (id: string, name: string): string => join(dirname(image), id, name);
  const roots = bases.map(({ id }) => at(id, ROOTFS));
  try {
    return (
      roots.every((root, i) => layersOf(root).join() === roots.slice(i).join()) &&
      bases.every(({ id, bytes }) => readFileSync(at(id, SIZE), 'utf8') === String(bytes))
    );
  } catch {
    return false;
  }
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/**
 * One for each layer, which stands for all layers up to it. IB1: it covers the pieces, which are checked only
 * when they are joined.
 */
function baseIdsOf(layers: readonly Descriptor[]): readonly string[] {
  let id = '';
  return layers.map(
    (layer) =>
      (id = `${BASE}${sha256(`${id} ${layer.digest} ${storedPaths(layer).join()} ${layer.mediaType}`)}`),
  );
}

async function readImage(layout: PartLayout): Promise<Image> {
  async function read<T>(path: string, schema: z.ZodType<T>): Promise<T> {
    await layout.fetch([...TOP_FILES, path]);
    try {
      return schema.parse(JSON.parse(readImageFile(layout.directory, path)));
    } catch {
      throw new BatonError('damaged', `the image has no valid ${path}`);
    }
  }
  const index = await read('index.json', indexSchema);
  const manifest = await read(blobPath(index.manifests[0]), manifestSchema);
  return { index, manifest, config: await read(blobPath(manifest.config), configSchema) };
}

/** umoci has no option for some of the layers, so the layout gets an image that has only those. */
async function selectLayers(layout: string, image: Image, from: number, to: number): Promise<void> {
  async function write(original: Descriptor, value: object): Promise<Descriptor> {
    const text = JSON.stringify(value);
    const written = { ...original, digest: `sha256:${sha256(text)}`, size: Buffer.byteLength(text) };
    await writeFile(join(layout, blobPath(written)), text);
    return written;
  }
  const { index, manifest } = image;
  const rootfs = { type: 'layers', diff_ids: image.config.rootfs.diff_ids.slice(from, to) };
  const config = await write(manifest.config, { ...image.config, rootfs });
  const layers = manifest.layers.slice(from, to);
  const manifests = [await write(index.manifests[0], { ...manifest, config, layers })];
  await writeFile(join(layout, 'index.json'), JSON.stringify({ ...index, manifests }));
}
