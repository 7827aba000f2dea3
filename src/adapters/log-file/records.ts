/**
 * The bytes of a segment: records chained by CRC32C.
 *
 *   record = length u32 | header crc u32 | payload | payload crc u32          (little endian)
 *
 * The header's checksum covers the length and the chain so far, the payload's continues it. This
 * distinguishes a damaged length from a record that a crash cut short:
 *
 *   TT1  fewer bytes left than a record needs, with a good header or none: torn, cut;
 *   TT2  one of the sectors that a record lies in reads zeros: torn. The file had grown before all of its
 *        data was written, and no sync had returned, since a sync would have written that sector. Only the
 *        record's own sectors are checked: a missing sector after it does not show whether this record was
 *        acknowledged and damaged later;
 *   TT3  anything else that fails a checksum: damage, and nothing is cut.
 */
import { assert } from '../../lib/assert.ts';
import { crc32c } from '../../lib/crc32c.ts';

const HEADER_BYTES = 8;
const TRAILER_BYTES = 4;
/** The largest unit that a drive writes atomically. */
const SECTOR_BYTES = 512;

export interface SegmentScan {
  readonly payloads: readonly Uint8Array[];
  /** Length of the intact part. */
  readonly goodBytes: number;
  readonly chain: number;
  readonly state: 'whole' | 'torn' | 'damaged';
}

export function chainSeed(segment: number): number {
  return crc32c(new TextEncoder().encode(`segment ${segment}`));
}

export function encodeRecord(payload: Uint8Array, chain: number): { bytes: Buffer; chain: number } {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length + TRAILER_BYTES);
  bytes.writeUInt32LE(payload.length, 0);
  const head = crc32c(bytes.subarray(0, 4), chain);
  bytes.writeUInt32LE(head, 4);
  bytes.set(payload, HEADER_BYTES);
  const next = crc32c(payload, head);
  bytes.writeUInt32LE(next, HEADER_BYTES + payload.length);
  return { bytes, chain: next };
}

export function scanSegment(bytes: Buffer, segment: number): SegmentScan {
  const payloads: Uint8Array[] = [];
  let chain = chainSeed(segment);
  let at = 0;
  const end = (state: SegmentScan['state']): SegmentScan => ({ payloads, goodBytes: at, chain, state });
  const bad = (from: number, to: number): SegmentScan =>
    end(lacksSector(bytes, from, to) ? 'torn' : 'damaged');
  while (at < bytes.length) {
    const left = bytes.length - at;
    if (left < HEADER_BYTES) return end('torn');
    const length = bytes.readUInt32LE(at);
    const head = crc32c(bytes.subarray(at, at + 4), chain);
    const begin = at + HEADER_BYTES;
    if (head !== bytes.readUInt32LE(at + 4)) return bad(at, begin);
    const trailer = begin + length;
    if (bytes.length < trailer + TRAILER_BYTES) return end('torn');
    const payload = bytes.subarray(begin, trailer);
    const next = crc32c(payload, head);
    if (next !== bytes.readUInt32LE(trailer)) return bad(begin, trailer + TRAILER_BYTES);
    payloads.push(payload);
    chain = next;
    at = trailer + TRAILER_BYTES;
  }
  return end('whole');
}

/**
 * TT2, for the sectors that hold these bytes. Earlier bytes in the first sector may have been written before.
 */
function lacksSector(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to;) {
    const next = at - (at % SECTOR_BYTES) + SECTOR_BYTES;
    if (bytes.subarray(at, next).every((byte) => byte === 0)) return true;
    at = next;
  }
  return false;
}

/** The head of a sealed file whose content comes in pieces: its length and checksum. */
export class Sealing {
  static readonly BYTES: number = 8;
  readonly #head = Buffer.alloc(Sealing.BYTES);
  #crc: number;

  constructor(contentBytes: number) {
    this.#head.writeUInt32LE(contentBytes, 0);
    this.#crc = crc32c(this.#head.subarray(0, 4));
  }

  add(piece: Uint8Array): void {
    this.#crc = crc32c(piece, this.#crc);
  }

  head(): Buffer {
    this.#head.writeUInt32LE(this.#crc, 4);
    return this.#head;
  }
}

/** Content with a checksum in front: for identity, snapshots and pages. */
export function seal(content: Uint8Array): Buffer {
  const sealing = new Sealing(content.length);
  sealing.add(content);
  return Buffer.concat([sealing.head(), content]);
}

/** The unit in which a disk may lose data. */
export const PAGE_BYTES = 4_096;

/** Two pages with the same content, to be written at once: a single damage takes one of them. */
export function sealTwice(content: Uint8Array): Buffer {
  const sealed = seal(content);
  assert(sealed.length <= PAGE_BYTES, 'it fits a page');
  const pages = Buffer.alloc(2 * PAGE_BYTES);
  for (const at of [0, PAGE_BYTES]) sealed.copy(pages, at);
  return pages;
}

/** Undefined when the checksum fails. Bytes after the content are ignored. */
export function unseal(bytes: Buffer): Uint8Array | undefined {
  if (bytes.length < 8) return undefined;
  const length = bytes.readUInt32LE(0);
  if (bytes.length < 8 + length) return undefined;
  const content = bytes.subarray(8, 8 + length);
  return crc32c(content, crc32c(bytes.subarray(0, 4))) === bytes.readUInt32LE(4) ? content : undefined;
}
