/** Unpacks a gzip tar as it streams in. */
import { mkdir, symlink } from 'node:fs/promises';
import { dirname, resolve, sep } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { Unpack } from 'tar';
import { BatonError } from '../../lib/errors.ts';

/** gzip compresses by 1032 to 1 at most. tar's default of 1000 would reject a large file of zeros. */
const MAX_RATIO = 1_100;
/** tar decompresses each piece at once, so this bounds its memory. */
const PIECE_BYTES = 32_768;

export interface UnpackedLimits {
  readonly bytes: number;
  /** Files, directories and links. */
  readonly files: number;
}

/** @throws BatonError `too-large`, `damaged`; the errors of tar and of the file system */
export async function extract(
  content: AsyncIterable<Uint8Array>,
  directory: string,
  limits: UnpackedLimits,
): Promise<void> {
  const links = new Map<string, string>();
  let bytes = 0;
  let files = 0;
  const unpack = new Unpack({
    cwd: directory,
    strict: true,
    preserveOwner: false,
    maxDecompressionRatio: MAX_RATIO,
    filter: (path, entry) => {
      bytes += entry.size ?? 0;
      files++;
      if (bytes > limits.bytes || files > limits.files) {
        // A thrown error could not be caught: tar also calls this from its own callbacks.
        unpack.abort(
          new BatonError('too-large', `the unpacked artifact exceeds the size or file limit at ${path}`),
        );
        return false;
      }
      if (!('type' in entry) || entry.type !== 'SymbolicLink') return true;
      links.set(resolve(directory, path), entry.linkpath ?? '');
      return false;
    },
  });
  // Files that were being written when it failed may report further errors.
  unpack.on('error', () => undefined);
  await pipeline(Readable.from(inPieces(content)), unpack);
  await makeLinks(directory, links);
}

async function* inPieces(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const part of content)
    for (let at = 0; at < part.length; at += PIECE_BYTES) yield part.subarray(at, at + PIECE_BYTES);
}

/**
 * A link may point anywhere (a Python venv's do), so all links are made last, after every file and directory.
 */
async function makeLinks(directory: string, links: ReadonlyMap<string, string>): Promise<void> {
  for (const path of links.keys()) {
    if (!path.startsWith(resolve(directory) + sep))
      throw new BatonError('damaged', `a link is outside the artifact: ${path}`);
    await mkdir(dirname(path), { recursive: true });
  }
  for (const [path, target] of links) await symlink(target, path);
}
