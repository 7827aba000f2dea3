/**
 * The contents of a site's files, with a cache of 32 MiB for both their compressed bodies and their pieces.
 *
 * A file is read, cached and sent in pieces that share no memory. A slow download therefore holds only one
 * piece, also after the cache has dropped it. Pieces never displace a compressed body, which costs far more.
 */
import { open, readFile, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { brotliCompress, constants, gzip } from 'node:zlib';
import type { SiteFile } from '../../lib/formats.ts';
import { Buffer } from '../node-globals.ts';

export type Encoding = 'br' | 'gzip';

/** `end` is the position of the last byte, as in HTTP. */
interface Span {
  readonly start: number;
  readonly end: number;
}

export const CACHE_BYTES: number = 32 * 1_048_576;
export const PIECE_BYTES = 131_072;
/** One download of a larger file would displace most of the others. */
const MAX_CACHED_FILE_BYTES = CACHE_BYTES / 2;
/** The objects and the key of a piece, which outweigh a tiny file. */
const ENTRY_BYTES = 512;

const COMPRESSORS: Readonly<Record<Encoding, (content: Buffer) => Promise<Buffer>>> = {
  // The default quality, 11, takes a second per MiB.
  br: (content) => promisify(brotliCompress)(content, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } }),
  gzip: promisify(gzip),
};

export class SiteContents {
  readonly #directory: string;
  /** By hash and encoding, oldest first. `bytes` is 0 until the body is there. */
  readonly #compressed = new Map<string, { readonly body: Promise<Buffer>; bytes: number }>();
  /** By hash and position, least recently used first. */
  readonly #pieces = new Map<string, Buffer>();
  #cachedBytes = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** One buffer if the span lies within one piece. The caller must not change the bytes. */
  body(path: string, file: SiteFile, span: Span): Buffer | Promise<Buffer> | AsyncGenerator<Buffer, void> {
    const at = pieceStartOf(span.start);
    if (span.end >= at + PIECE_BYTES) return this.#piecesOf(path, file, span);
    const piece = this.#cachedPiece(file, at);
    return piece === undefined ? onlyPiece(this.#piecesOf(path, file, span)) : within(span, piece, at);
  }

  /** Concurrent requests share one compression. */
  compressed(path: string, file: SiteFile, encoding: Encoding): Promise<Buffer> {
    const key = `${file.hash} ${encoding}`;
    return this.#compressed.get(key)?.body ?? this.#compress(key, path, encoding);
  }

  /** Opens the file only for a piece that is not cached. */
  async *#piecesOf(path: string, file: SiteFile, span: Span): AsyncGenerator<Buffer, void> {
    let handle: FileHandle | undefined;
    try {
      for (let at = pieceStartOf(span.start); at <= span.end; at += PIECE_BYTES) {
        const piece =
          this.#cachedPiece(file, at) ??
          (await this.#read((handle ??= await open(join(this.#directory, path))), file, at));
        yield within(span, piece, at);
      }
    } finally {
      await handle?.close();
    }
  }

  async #compress(key: string, path: string, encoding: Encoding): Promise<Buffer> {
    const entry = { body: readFile(join(this.#directory, path)).then(COMPRESSORS[encoding]), bytes: 0 };
    this.#compressed.set(key, entry);
    const body = await entry.body.catch((error: unknown) => {
      this.#compressed.delete(key);
      throw error;
    });
    entry.bytes = body.length;
    this.#count(body.length);
    return body;
  }

  #cachedPiece({ hash }: SiteFile, at: number): Buffer | undefined {
    const key = `${hash} ${at}`;
    const piece = this.#pieces.get(key);
    if (piece === undefined) return undefined;
    this.#pieces.delete(key);
    this.#pieces.set(key, piece);
    return piece;
  }

  async #read(handle: FileHandle, { hash, bytes }: SiteFile, at: number): Promise<Buffer> {
    const piece = Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, bytes - at));
    for (let filled = 0; filled < piece.length;) {
      const { bytesRead } = await handle.read(piece, filled, piece.length - filled, at + filled);
      if (bytesRead === 0) throw new RangeError(`a file of the site is shorter than its ${bytes} bytes`);
      filled += bytesRead;
    }
    const key = `${hash} ${at}`;
    if (bytes > MAX_CACHED_FILE_BYTES || this.#pieces.has(key)) return piece;
    this.#pieces.set(key, piece);
    this.#count(piece.length + ENTRY_BYTES);
    return piece;
  }

  /** Counts a new entry, and drops entries until the cache is within its size. */
  #count(addedBytes: number): void {
    this.#cachedBytes += addedBytes;
    for (const [key, { length }] of this.#pieces) {
      if (this.#cachedBytes <= CACHE_BYTES) return;
      this.#pieces.delete(key);
      this.#cachedBytes -= length + ENTRY_BYTES;
    }
    for (const [key, { bytes }] of this.#compressed) {
      if (this.#cachedBytes <= CACHE_BYTES) return;
      if (bytes > 0) this.#compressed.delete(key);
      this.#cachedBytes -= bytes;
    }
  }
}

async function onlyPiece(pieces: AsyncIterable<Buffer>): Promise<Buffer> {
  for await (const piece of pieces) return piece;
  return Buffer.alloc(0);
}

const pieceStartOf = (position: number): number => position - (position % PIECE_BYTES);

/** @param at the position of the piece in its file */
function within({ start, end }: Span, piece: Buffer, at: number): Buffer {
  const isWhole = start <= at && end + 1 >= at + piece.length;
  return isWhole ? piece : piece.subarray(Math.max(0, start - at), end + 1 - at);
}
