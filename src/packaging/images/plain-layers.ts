/** Copies a Docker archive into an OCI layout without compressing its layers. */
import { createHash } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { headOf } from '../files/source.ts';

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
}

/** After such a copy, skopeo 1.9 still gives the layers the media type of gzip. */
export function correctMediaTypes(layout: string): void {
  const blobOf = ({ digest }: Descriptor): string => join(layout, 'blobs', digest.replace(':', '/'));
  const indexFile = join(layout, 'index.json');
  const index = JSON.parse(readFileSync(indexFile, 'utf8')) as { manifests: Descriptor[] };
  for (const descriptor of index.manifests) {
    const manifest = JSON.parse(readFileSync(blobOf(descriptor), 'utf8')) as { layers: Descriptor[] | null };
    for (const layer of manifest.layers ?? [])
      if (!headOf(blobOf(layer)).startsWith(GZIP_MAGIC)) layer.mediaType = PLAIN_LAYER;
    rmSync(blobOf(descriptor));
    const content = Buffer.from(JSON.stringify(manifest));
    descriptor.digest = `sha256:${createHash('sha256').update(content).digest('hex')}`;
    descriptor.size = content.length;
    writeFileSync(blobOf(descriptor), content);
  }
  writeFileSync(indexFile, JSON.stringify(index));
}
