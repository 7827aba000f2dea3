/**
 * A Bloom filter of the words in a segment, such as call ids and sandbox ids. A word is a run of letters,
 * digits, `_` and `-`. All bits of a word are in one cell of 4 bytes, so a test reads only those.
 */
import type { FileHandle } from 'node:fs/promises';

const CELL_BYTES = 4;
const SEGMENT_BYTES_PER_CELL = 128;
/** Set in every cell, so that a cell which a crash has left empty excludes nothing. */
const WRITTEN = 1 << 31;
const [TAB, NEWLINE] = [9, 10];
const FNV = { basis: 0x811c9dc5 | 0, prime: 0x01000193 } as const;
const IS_WORD = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(/[\w-]/.test(String.fromCharCode(byte))),
);

const cellsOf = (segmentBytes: number): number => Math.ceil(segmentBytes / SEGMENT_BYTES_PER_CELL);
export const indexBytesOf = (segmentBytes: number): number => cellsOf(segmentBytes) * CELL_BYTES;

/** @param content complete lines */
export function indexOf(content: Buffer): Buffer {
  const cells = new Int32Array(cellsOf(content.length)).fill(WRITTEN);
  let hash: number = FNV.basis;
  // Nobody searches for the cursor and the time, which differ in each line.
  let fieldsToSkip = 2;
  for (let at = 0; at < content.length; at++) {
    const byte = content[at] ?? 0;
    if (fieldsToSkip > 0) {
      if (byte === TAB) fieldsToSkip--;
    } else if (IS_WORD[byte] === 1) hash = Math.imul(hash ^ byte, FNV.prime);
    else if (hash !== FNV.basis) {
      const cell = (hash >>> 1) % cells.length;
      cells[cell] = (cells[cell] ?? 0) | bitsOf(hash);
      hash = FNV.basis;
    }
    if (byte === NEWLINE) fieldsToSkip = 2;
  }
  return Buffer.from(cells.buffer);
}

/**
 * False only if the segment does not contain the text between two characters that belong to no word. Tests
 * its longest word.
 */
export async function mayContain(index: FileHandle, segmentBytes: number, text: string): Promise<boolean> {
  const [word = ''] = text.split(/[^\w-]/).sort((a, b) => b.length - a.length);
  let hash: number = FNV.basis;
  for (const byte of Buffer.from(word)) hash = Math.imul(hash ^ byte, FNV.prime);
  if (hash === FNV.basis) return true;
  const cell = new Int32Array(1);
  await index.read(cell, 0, CELL_BYTES, ((hash >>> 1) % cellsOf(segmentBytes)) * CELL_BYTES);
  const [value = 0] = cell;
  return (value & WRITTEN) === 0 || (value & bitsOf(hash)) === bitsOf(hash);
}

function bitsOf(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  return (1 << (mixed >>> 27)) | (1 << (mixed >>> 22)) | (1 << (mixed >>> 17));
}
