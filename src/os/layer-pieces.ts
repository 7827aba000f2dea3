/**
 * A layer in pieces (ADR 63). The pieces have the layer's bytes in order, without the cuts: ranges that
 * differ in each build. One more blob has a record for each cut: the count of bytes before it (32 bits), its
 * length (16 bits), both big-endian, and its bytes.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { appendFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { BatonError } from '../lib/errors.ts';

/** An annotation of a layer: the SHA-256 of its cuts and of each piece, separated by commas. */
export const PIECES = 'baton.pieces';
export const MAX_RETAINED_BYTES = 1_048_576;
export const MAX_CUT_BYTES = 65_535;
const RECORD_BYTES = 6;
/** Bounds the work of a join. A tar needs at most two records for 512 bytes. */
const MIN_MEAN_BYTES = 128;

export interface Layer {
  readonly digest: string;
  readonly size: number;
  readonly annotations?: Readonly<Record<string, string>> | null | undefined;
}

export function cutRecord(retainedBytes: number, cut: Buffer): Buffer {
  const record = Buffer.allocUnsafe(RECORD_BYTES + cut.length);
  record.writeUInt32BE(retainedBytes, 0);
  record.writeUInt16BE(cut.length, 4);
  cut.copy(record, RECORD_BYTES);
  return record;
}

export const blobPath = ({ digest }: Pick<Layer, 'digest'>): string => `blobs/${digest.replace(':', '/')}`;

/** The files of the layout that hold a layer. */
export function storedPaths(layer: Layer): readonly string[] {
  return layer.annotations?.[PIECES]?.split(',').map((name) => `blobs/sha256/${name}`) ?? [blobPath(layer)];
}

/**
 * Writes the layer's original blob, if it is in pieces. The caller has checked that its stored paths are
 * blobs of the layout.
 * @param pace awaited between writes
 * @throws BatonError `damaged`
 */
export async function joinLayer(layout: string, layer: Layer, pace: () => Promise<void>): Promise<void> {
  if (layer.annotations?.[PIECES] === undefined) return;
  const [cuts = '', ...pieces] = storedPaths(layer).map((path) => join(layout, path));
  const blob = new BlobWriter(join(layout, 'joined'));
  for await (const bytes of joined(new ByteReader([cuts]), new ByteReader(pieces), layer.size)) {
    await blob.write(bytes);
    if (blob.size > layer.size) break;
    await pace();
  }
  if (`sha256:${await blob.end()}` !== layer.digest)
    throw new BatonError('damaged', `the pieces of layer ${layer.digest.slice(7, 19)} fail its checksum`);
  await rename(blob.file, join(layout, blobPath(layer)));
}

/** Ends at an invalid record. */
async function* joined(cuts: ByteReader, pieces: ByteReader, size: number): AsyncGenerator<Buffer> {
  try {
    for (let count = 0; count < size / MIN_MEAN_BYTES; count++) {
      const record = await cuts.read(RECORD_BYTES);
      if (record.length < RECORD_BYTES || record.readUInt32BE(0) > MAX_RETAINED_BYTES) return;
      const retained = await pieces.read(record.readUInt32BE(0));
      const cut = await cuts.read(record.readUInt16BE(4));
      if (retained.length + cut.length === 0) return;
      yield retained;
      yield cut;
    }
  } finally {
    await Promise.all([cuts.close(), pieces.close()]);
  }
}

/** Reads files as if they were one. */
export class ByteReader {
  readonly #chunks: AsyncGenerator<Buffer>;
  #unread: Buffer = Buffer.alloc(0);

  constructor(files: readonly string[]) {
    this.#chunks = chunksOf(files);
  }

  /** Returns fewer bytes only at the end. It copies only a range that spans two chunks of the files. */
  async read(length: number): Promise<Buffer> {
    if (this.#unread.length >= length) return this.#take(length);
    const parts: Buffer[] = [];
    for (let missing = length; ;) {
      const part = this.#take(missing);
      if (part.length > 0) parts.push(part);
      missing -= part.length;
      const next = missing > 0 ? await this.#chunks.next() : undefined;
      if (next === undefined || next.done === true)
        return (parts.length === 1 && parts[0]) || Buffer.concat(parts);
      this.#unread = next.value;
    }
  }

  #take(length: number): Buffer {
    const bytes = this.#unread.subarray(0, length);
    this.#unread = this.#unread.subarray(length);
    return bytes;
  }

  async close(): Promise<void> {
    await this.#chunks.return(undefined);
  }
}

async function* chunksOf(files: readonly string[]): AsyncGenerator<Buffer> {
  for (const file of files) yield* createReadStream(file, { highWaterMark: MAX_RETAINED_BYTES });
}

/** Bounds the time between two turns of the event loop during many small writes. */
const MAX_PENDING_WRITES = 1_024;

/** Collects small writes, and hashes them. It keeps no file open. */
export class BlobWriter {
  readonly file: string;
  size = 0;
  readonly #hash = createHash('sha256');
  /** One buffer serves all writes, because the kernel would have to map and clear each new one. */
  readonly #pending = Buffer.allocUnsafe(MAX_RETAINED_BYTES);
  #pendingWrites = 0;
  #written = 0;

  constructor(file: string) {
    this.file = file;
  }

  async write(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const copied = bytes.copy(this.#pending, this.size - this.#written, at);
      at += copied;
      this.size += copied;
      if (this.size - this.#written === this.#pending.length) await this.#flush();
    }
    if (++this.#pendingWrites >= MAX_PENDING_WRITES) await this.#flush();
  }

  /** @returns its SHA-256 */
  async end(): Promise<string> {
    await this.#flush();
    return this.#hash.digest('hex');
  }

  async #flush(): Promise<void> {
    const bytes = this.#pending.subarray(0, this.size - this.#written);
    this.#pendingWrites = 0;
    this.#hash.update(bytes);
    await (this.#written === 0 ? writeFile : appendFile)(this.file, bytes);
    this.#written = this.size;
  }
}
