/** Makes archives that depend only on names, content and executable bits, so that equal functions have equal digests. */
import { createHash, randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { Header, Pax } from 'tar';
import type { Uploaded } from '../../api/client/client.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { digest, type Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { redateBytecode } from '../python/bytecode.ts';
import { fileContent } from './file-content.ts';
import { invalidPath } from '../files/source.ts';

const BLOCK_BYTES = 512;
const PIECE_BYTES = 262_144;
/** The byte of a gzip header that names the operating system, and its value for "unknown" (RFC 1952, 2.3.1). */
const [SYSTEM_AT, ANY_SYSTEM] = [9, 255];
const WEB_FILE =
  /\.(?:html?|css|[cm]?js|json|map|svg|png|jpe?g|gif|webp|avif|ico|webmanifest|xml|md|csv|pdf|wasm)$/i;

export type Content =
  | { readonly kind: 'directory' }
  | { readonly kind: 'link'; readonly target: string }
  | { readonly kind: 'text'; readonly text: Buffer; readonly isExecutable?: boolean }
  | {
      readonly kind: 'file';
      readonly source: string;
      readonly bytes: number;
      readonly isExecutable: boolean;
    };

/** `path` is that in the archive. `bytecodeOf` is the Python module that the file may be compiled from. */
export type Entry = Content & { readonly path: string; readonly bytecodeOf?: string };

export interface Archive {
  /** A gzip tar. */
  readonly artifact: Uploaded;
  readonly digest: Digest;
}

/** Called with the bytes of files that are done, and their total. */
export type OnProgress = (done: number, total: number) => void;

/** Whether servers commonly send such a file as it is. */
export function isWebFile(name: string): boolean {
  return WEB_FILE.test(name);
}

export function bytesOf(content: Content): number {
  return content.kind === 'file' ? content.bytes : content.kind === 'text' ? content.text.length : 0;
}

/** @throws BatonError `too-large`, `invalid-argument` if a file cannot be read, `io` */
export async function archive(entries: readonly Entry[], onProgress?: OnProgress): Promise<Archive> {
  const hash = createHash('sha256');
  let file: number | undefined;
  const store = async (parts: AsyncIterable<Buffer>): Promise<number> => {
    file = namelessFile();
    let bytes = 0;
    for await (const part of parts) {
      if (bytes === 0) part[SYSTEM_AT] = ANY_SYSTEM;
      bytes += part.length;
      if (bytes > limits.artifactBytes)
        throw new BatonError('too-large', `the artifact is over ${limits.artifactBytes / 1_048_576} MiB`, {
          fields: { path: 'path' },
          hint: 'add files that the function does not need at run time to .batonignore',
        });
      hash.update(part);
      writeFileSync(file, part);
    }
    return file;
  };
  try {
    const gzip = createGzip({ level: 6, chunkSize: PIECE_BYTES });
    const stored = await pipeline(inPieces(tar(entries, onProgress)), gzip, store);
    return { artifact: fileContent(stored), digest: digest(hash.digest('hex')) };
  } catch (cause) {
    if (file !== undefined) closeSync(file);
    if (isBatonError(cause)) throw cause;
    throw new BatonError('io', `cannot write the artifact to ${tmpdir()}`, {
      hint: 'set TMPDIR to a directory with enough space',
      cause,
    });
  }
}

/** The system frees it however this process ends. */
function namelessFile(): number {
  const path = join(tmpdir(), `baton-package-${randomUUID()}`);
  const descriptor = openSync(path, 'wx+', 0o600);
  unlinkSync(path);
  return descriptor;
}

function* tar(entries: readonly Entry[], onProgress: OnProgress | undefined): Generator<Buffer> {
  const total = entries.reduce((sum, entry) => sum + bytesOf(entry), 0);
  let done = 0;
  // Workers take an archive without entries for a damaged one.
  for (const entry of entries.length > 0 ? entries : [{ kind: 'directory', path: '.' } as const]) {
    yield* headerOf(entry);
    if (entry.kind === 'text') yield entry.text;
    if (entry.kind === 'file')
      for (const piece of piecesOf(entry)) {
        onProgress?.((done += piece.length), total);
        yield piece;
      }
    yield Buffer.alloc((BLOCK_BYTES - (bytesOf(entry) % BLOCK_BYTES)) % BLOCK_BYTES);
  }
  yield Buffer.alloc(2 * BLOCK_BYTES);
}

function* headerOf(entry: Entry): Generator<Buffer> {
  const { kind } = entry;
  const fields = {
    size: bytesOf(entry),
    ...(kind === 'directory' ? { path: `${entry.path}/` } : { path: entry.path, mtime: timeOf(entry) }),
    ...(kind === 'link' && { linkpath: entry.target }),
  };
  const isPlain = (kind === 'text' || kind === 'file') && entry.isExecutable !== true;
  const type = kind === 'directory' ? 'Directory' : kind === 'link' ? 'SymbolicLink' : 'File';
  const block = Buffer.alloc(BLOCK_BYTES);
  const needsPax = new Header({ ...fields, type, mode: isPlain ? 0o644 : 0o755 }).encode(block);
  if (needsPax) yield new Pax(fields).encode();
  yield block;
}

/**
 * Express, Flask and nginx make an ETag of a file's size and time, so the time of a file that they may serve follows its content. Others
 * have the time 0: tools such as Python compare it with that of a compiled file.
 */
function timeOf(entry: Entry): Date {
  const isServed = isWebFile(entry.path) || entry.path.endsWith('.txt');
  if (entry.kind !== 'file' || !isServed || /(?:^|\/)(?:node_modules|site-packages)\//.test(entry.path))
    return new Date(0);
  const hash = createHash('sha256');
  for (const piece of piecesOf(entry)) hash.update(piece);
  // 30 bits of seconds end in 2004, so the time is never in the future.
  return new Date((hash.digest().readUInt32BE() >>> 2) * 1_000);
}

function* piecesOf({ source, bytes, bytecodeOf }: Entry & { kind: 'file' }): Generator<Buffer> {
  let descriptor: number | undefined;
  try {
    for (let at = 0; at < bytes;) {
      descriptor ??= openSync(source, 'r');
      const buffer = Buffer.allocUnsafe(Math.min(PIECE_BYTES, bytes - at));
      const piece = buffer.subarray(0, readSync(descriptor, buffer));
      if (piece.length === 0) throw new Error('it became shorter');
      if (at === 0 && bytecodeOf !== undefined) redateBytecode(piece, bytecodeOf);
      at += piece.length;
      yield piece;
    }
  } catch (error) {
    const why = (error as NodeJS.ErrnoException).code ?? (error as Error).message;
    throw invalidPath(`${source}: cannot be read: ${why}`, 'make it readable, or add it to .batonignore');
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Each write to gzip is a round trip to another thread, so small parts are joined. */
function* inPieces(parts: Iterable<Buffer>): Generator<Buffer> {
  let pending: Buffer[] = [];
  let bytes = 0;
  for (const part of parts) {
    pending.push(part);
    bytes += part.length;
    if (bytes < PIECE_BYTES) continue;
    yield pending.length === 1 ? part : Buffer.concat(pending);
    [pending, bytes] = [[], 0];
  }
  yield Buffer.concat(pending);
}
