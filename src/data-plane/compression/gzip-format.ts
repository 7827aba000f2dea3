/**
 * The parts of a gzip stream (RFC 1952) around its compressed blocks. The deflater, the port that compresses,
 * returns only those blocks, so compression.ts and gzip-body.ts add the header and the end. That lets one
 * stream mix compressed and uncompressed blocks.
 */

/**
 * The header has the magic number and the method DEFLATE, no flags, no time, and an unknown operating system.
 */
export const GZIP_HEADER: Uint8Array = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);

const EMPTY_FINAL_BLOCK = 0x0003;
const EMPTY_STORED_BLOCK = Uint8Array.of(0, 0, 0, 0xff, 0xff);
const MAX_STORED_BYTES = 0xffff;

/**
 * Returns blocks that carry the bytes without compression (RFC 1951, section 3.2.4). An empty one follows, as
 * after zlib's Z_SYNC_FLUSH. Without it, Go's decoder withholds up to 32 KiB (`dataBlock` in
 * compress/flate/inflate.go).
 */
export function storedBlocks(bytes: Uint8Array): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += MAX_STORED_BYTES) {
    const content = bytes.subarray(at, at + MAX_STORED_BYTES);
    const { length } = content;
    parts.push(Uint8Array.of(0, length, length >> 8, ~length, ~length >> 8), content);
  }
  return [...parts, EMPTY_STORED_BLOCK];
}

/** Returns the final block and the trailer of a stream. Both arguments describe the uncompressed bytes. */
export function gzipEnd(crc32: number, length: number): Uint8Array {
  const end = Buffer.allocUnsafe(10);
  end.writeUInt16LE(EMPTY_FINAL_BLOCK, 0);
  end.writeUInt32LE(crc32, 2);
  end.writeUInt32LE(length % 2 ** 32, 6);
  return end;
}
