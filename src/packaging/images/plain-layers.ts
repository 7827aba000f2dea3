/** Copies a Docker archive into an OCI layout without compressing its layers. */
import { createHash } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { blobPath, PIECES } from '../../os/layer-pieces.ts';
import { headOf } from '../files/source.ts';
import { splitLayer } from './split-layer.ts';

const PLAIN_LAYER = 'application/vnd.oci.image.layer.v1.tar';
const GZIP_MAGIC = '\x1f\x8b';

export const COPY_AS_PLAIN: readonly string[] = [
  'copy',
  '--quiet',
  '--remove-signatures',
  '--dest-oci-accept-uncompressed-layers',
];

interface Descriptor {
  mediaType: string;
  digest: string;
  size: number;
  annotations?: Record<string, string>;
}

/** After such a copy. Replaces the layers above `minBytes` with their pieces. @returns whether there was one */
export async function splitPlainLayers(layout: string, minBytes: number): Promise<boolean> {
  const blobOf = (descriptor: Descriptor): string => join(layout, blobPath(descriptor));
  const indexFile = join(layout, 'index.json');
  const index = JSON.parse(readFileSync(indexFile, 'utf8')) as { manifests: [Descriptor] };
  const [descriptor] = index.manifests;
  const manifest = JSON.parse(readFileSync(blobOf(descriptor), 'utf8')) as { layers: Descriptor[] | null };
  const plain = (manifest.layers ?? []).filter((layer) => !headOf(blobOf(layer)).startsWith(GZIP_MAGIC));
  // An image may have the same layer twice.
  const split = new Map<string, string>();
  for (const layer of plain) {
    // skopeo 1.9 still gives it the media type of gzip.
    layer.mediaType = PLAIN_LAYER;
    if (layer.size <= minBytes) continue;
    const pieces = split.get(layer.digest) ?? (await splitLayer(layout, layer)).join(',');
    split.set(layer.digest, pieces);
    layer.annotations = { ...layer.annotations, [PIECES]: pieces };
    rmSync(blobOf(layer), { force: true });
  }
  rmSync(blobOf(descriptor));
  const content = Buffer.from(JSON.stringify(manifest));
  descriptor.digest = `sha256:${createHash('sha256').update(content).digest('hex')}`;
  descriptor.size = content.length;
  writeFileSync(blobOf(descriptor), content);
  writeFileSync(indexFile, JSON.stringify(index));
  return split.size > 0;
}
