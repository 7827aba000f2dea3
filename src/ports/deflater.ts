/**
 * Compresses the pieces of response bodies, outside the main thread and within a bound for the whole process.
 */
export interface Deflater {
  /** A response that begins now should stay plain. */
  readonly isBusy: boolean;
  /** A further piece would wait behind several others. */
  readonly hasQueue: boolean;
  /**
   * Calls `done` once, possibly at once. A body has one piece at a time.
   * @param done gets DEFLATE blocks (RFC 1951) that end at a byte boundary, none of them final; or undefined,
   *   beyond the bound
   */
  deflate(piece: Piece, done: (blocks: Uint8Array | undefined) => void): void;
  crc32(bytes: Uint8Array, previous: number): number;
}

export interface Piece {
  /** Blocks may refer to earlier bytes of the same body, and never to those of another. */
  readonly body: symbol;
  /** The number of the body's bytes before this piece. */
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** Nothing reads `bytes` after `done` has returned, so the deflater may free them. */
  readonly isDisposable?: boolean;
}
