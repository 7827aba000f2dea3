/**
 * Unpacks images that come in parts. The root after each large layer is kept as a base. An image with the same first layers begins with hard
 * links to that base, and umoci applies the other layers: it replaces files, and never writes into one.
 *
 *   IB1  an image uses a base only if its own parts have all those layers, so a layer's digest alone gives no access to it;
 *   IB2  a base stays while an image lists it. The sync of that image covers it (IM3).
 */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { z } from 'zod';
import type { SharedFiles } from '../../core/worker/cache-policy.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { readImageFile, ROOTFS } from './image-files.ts';
import { blobPath, storedPaths } from '../../os/layer-pieces.ts';
import { IMAGE_MASK } from '../linked-files.ts';
import { maskImage } from './image-mask.ts';
import { PartLayout, TOP_FILES, type PartFiles, type PartSource } from './part-layout.ts';
import { applyLayers, completeImage, LAYOUT } from './pull.ts';
import { diskUsage, outputOf, type ToolOptions } from './tools.ts';

/** Prefix of directories that are being made or removed; a restart deletes them. */
export const UNFINISHED = 'unfinished-';
const BASE = 'base-';
/** Beside an image's root. */
const RECORD = 'parts.json';
/** Each base has its own directories, which cost time and space. */
const MAX_NEW_BASES = 6;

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
}

export class ImageBases {
  readonly #directory: string;
  /** Also of images that are being unpacked. */
  readonly #records = new Map<Digest, ImageRecord>();

  /** @param images those that are complete and synced */
  constructor(directory: string, images: readonly Digest[]) {
    this.#directory = resolve(directory);
    for (const image of images) {
      try {
        this.#records.set(
          image,
          JSON.parse(readFileSync(join(directory, image, RECORD), 'utf8')) as ImageRecord,
        );
      } catch {
        // It did not come in parts. An image works without its bases.
      }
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
    // IB1
    layout.demand(layers.flatMap(storedPaths));
    const ids = baseIdsOf(layers);
    const { files } = layout;
    this.#records.set(digest, { files, bases: ids.map((id) => ({ id, bytes: 0 })) });
    await this.#makeRoot(layout, image, ids, tool);
    await completeImage(tool);
    await maskImage(tool);
    const kept = ids.filter((id) => existsSync(this.#at(id)));
    const sizes = await diskUsage([...kept.map((id) => this.#at(id)), '.'], tool);
    const record: ImageRecord = { files, bases: kept.map((id, at) => ({ id, bytes: sizes[at] ?? 0 })) };
    await writeFile(join(tool.cwd, RECORD), JSON.stringify(record));
    this.#records.set(digest, record);
    return sizes.at(-1) ?? 0;
  }

  async #makeRoot(
    layout: PartLayout,
    image: Image,
    ids: readonly string[],
    tool: ToolOptions,
  ): Promise<void> {
    const { layers } = image.manifest;
    const base = ids.findLast((id) => existsSync(this.#at(id)));
    let applied = base === undefined ? 0 : ids.indexOf(base) + 1;
    const missing = layers.slice(applied);
    await layout.fetchLayers(missing);
    if (base !== undefined) await linkTree(join(this.#at(base), ROOTFS), ROOTFS, tool);
    const large = missing
      .filter(({ size }) => size >= limits.slowFetchBytes)
      .toSorted((a, b) => b.size - a.size)
      .slice(0, MAX_NEW_BASES);
    for (const [at, id] of ids.entries()) {
      if (!large.some((layer) => layer === layers[at])) continue;
      await selectLayers(layout.directory, image, applied, at + 1);
      await applyLayers(tool);
      applied = at + 1;
      // An image may have devices and set-user-ID programs, which the host's users must not reach.
      await mkdir(join(tool.cwd, id), { mode: 0o700 });
      await linkTree(ROOTFS, join(id, ROOTFS), tool);
      // Another image may have made it meanwhile.
      if (existsSync(this.#at(id))) await rm(join(tool.cwd, id), { recursive: true });
      else renameSync(join(tool.cwd, id), this.#at(id));
    }
    await selectLayers(layout.directory, image, applied, layers.length);
    await applyLayers(tool);
  }
}

/** Whether jails would see the image's hard links. Release 0.6 created no masks. */
export function showsLinks(directory: string): boolean {
  return existsSync(join(directory, RECORD)) && !existsSync(join(directory, IMAGE_MASK));
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

const linkTree = (from: string, to: string, tool: ToolOptions): Promise<string> =>
  outputOf('cp', ['--archive', '--link', from, to], tool);

/** One for each layer, which stands for all layers up to it. IB1: it covers the pieces, which are checked only when they are joined. */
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
