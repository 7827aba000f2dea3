/**
 * Buffers the bytes that a multiplexed stream (stream.ts) receives while its reader is paused. They are
 * copied into blocks, because a slice of the connection's buffer would keep the data of other streams in
 * memory too.
 */

const BLOCK_BYTES = 16_384;

export class BufferedBytes {
  readonly #blocks: Buffer[] = [];
  /** The number of bytes in the last block. */
  #usedBytes = 0;

  get isEmpty(): boolean {
    return this.#blocks.length === 0;
  }

  add(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      let block = this.#blocks.at(-1);
      if (block === undefined || this.#usedBytes === BLOCK_BYTES) {
        block = Buffer.allocUnsafe(BLOCK_BYTES);
        this.#blocks.push(block);
        this.#usedBytes = 0;
      }
      const copied = bytes.copy(block, this.#usedBytes, at);
      this.#usedBytes += copied;
      at += copied;
    }
  }

  /** Removes and returns the bytes of the oldest block, or undefined if nothing is buffered. */
  take(): Buffer | undefined {
    const block = this.#blocks.shift();
    return this.isEmpty ? block?.subarray(0, this.#usedBytes) : block;
  }

  clear(): void {
    this.#blocks.length = 0;
  }
}
