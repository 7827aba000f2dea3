/**
 * One attempt to download a part from one replica. Its content is unpacked as it arrives, and verified at its
 * end.
 */
import { createHash } from 'node:crypto';
import { BatonError } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { countGarbage } from '../../os/garbage.ts';

/** Each piece is one message to a thread. */
const PIECE_BYTES = 262_144;

export class PartDownload {
  bytes = 0;
  /** Why the transfer failed, or its content is not the part. */
  failure: unknown;
  readonly #chunks: AsyncGenerator<Uint8Array>;

  constructor(part: Digest, content: AsyncIterable<Uint8Array>) {
    this.#chunks = this.#verified(part, content);
  }

  async *#verified(part: Digest, content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const hash = createHash('sha256');
    try {
      for await (const chunk of content) {
        this.bytes += chunk.length;
        if (this.bytes > Math.max(limits.artifactBytes, limits.imageBytes)) break;
        hash.update(chunk);
        countGarbage(chunk.length);
        yield chunk;
      }
      if (hash.digest('hex') !== part) throw new BatonError('damaged', 'it fails its checksum');
    } catch (error) {
      this.failure = error;
    }
  }

  /** Undefined: the end, or a failure. */
  async nextPiece(): Promise<Uint8Array<ArrayBuffer> | undefined> {
    const chunks: Uint8Array[] = [];
    let length = 0;
    while (length < PIECE_BYTES) {
      const next = await this.#chunks.next();
      if (next.done === true) break;
      chunks.push(next.value);
      length += next.value.length;
    }
    if (length === 0) return undefined;
    const piece = Buffer.allocUnsafeSlow(length);
    let at = 0;
    for (const chunk of chunks) {
      piece.set(chunk, at);
      at += chunk.length;
    }
    return piece;
  }

  /** Reads the rest: only the checksum distinguishes a damaged copy from an invalid archive. */
  async finish(): Promise<void> {
    for await (const _ of this.#chunks) continue;
  }
}
