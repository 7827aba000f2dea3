/** Writes a snapshot to a file. */
import type { Files } from '../../ports/files.ts';
import type { StoredSnapshot } from '../../ports/log-store.ts';
import { Sealing } from './records.ts';

/** A snapshot is checksummed and written in pieces of this size, each a fraction of a millisecond. */
const PIECE_BYTES = 128 * 1024;

/**
 * Writes in pieces, so that a large snapshot does not block other work. The file is durable when this
 * resolves.
 */
export async function writeSnapshot(
  files: Files,
  path: string,
  { index, term, data }: StoredSnapshot,
): Promise<void> {
  const head = Buffer.alloc(16);
  head.writeBigUInt64LE(BigInt(index), 0);
  head.writeBigUInt64LE(BigInt(term), 8);
  const pieces: Uint8Array[] = [head];
  for (let at = 0; at < data.length; at += PIECE_BYTES) pieces.push(data.subarray(at, at + PIECE_BYTES));
  const file = await files.open(path, 'create');
  try {
    const sealing = new Sealing(head.length + data.length);
    let at = Sealing.BYTES;
    for (const piece of pieces) {
      sealing.add(piece);
      await file.write(piece, at);
      at += piece.length;
    }
    await file.write(sealing.head(), 0);
    await file.datasync();
  } finally {
    await file.close();
  }
}
