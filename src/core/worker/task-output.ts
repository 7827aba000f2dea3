/**
 * A worker's buffer for the output of one command that a client reads, such as `baton run` (run-session.ts).
 * Chunks are numbered from 0. The buffer begins with the first chunk that the client may still need, so a
 * repeated read gets the same data.
 */
import { limits } from '../../lib/limits.ts';
import type { OutputChunk } from '../model/task.ts';

/** The size of a chunk in memory and in a message, besides its data. */
const OVERHEAD_BYTES = 64;

const sizeOf = ({ data }: OutputChunk): number => data.length + OVERHEAD_BYTES;

export class TaskOutput {
  readonly #chunks: OutputChunk[] = [];
  #first = 0;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    return this.#bytes >= limits.runOutputBytes;
  }

  /** The number of the next chunk. */
  get end(): number {
    return this.#first + this.#chunks.length;
  }

  add(chunk: OutputChunk): void {
    this.#chunks.push(chunk);
    this.#bytes += sizeOf(chunk);
  }

  /** Discards the chunks before the number `at`. */
  discardBefore(at: number): void {
    const discarded = this.#chunks.splice(0, Math.max(0, at - this.#first));
    this.#first += discarded.length;
    for (const chunk of discarded) this.#bytes -= sizeOf(chunk);
  }

  /**
   * Discards the oldest quarter of the chunks at once, so that a long output costs constant time per chunk.
   */
  discardOldest(): void {
    this.discardBefore(this.#first + Math.ceil(this.#chunks.length / 4));
  }

  /**
   * Returns the chunks for one message, from the number `wanted` on. The last one may cross
   * `limits.runChunkBytes`. `at` is higher than `wanted` if the chunks in between were discarded.
   */
  read(wanted: number): { readonly at: number; readonly chunks: readonly OutputChunk[] } {
    const at = Math.min(Math.max(wanted, this.#first), this.end);
    const chunks: OutputChunk[] = [];
    let bytes = 0;
    for (const chunk of this.#chunks.slice(at - this.#first)) {
      if (bytes >= limits.runChunkBytes) break;
      chunks.push(chunk);
      bytes += sizeOf(chunk);
    }
    return { at, chunks };
  }
}
