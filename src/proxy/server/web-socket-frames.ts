/**
 * Finds the boundaries of the frames that a WebSocket server sends (RFC 6455, section 5.2). caller-tunnel.ts
 * needs them to insert a close frame of its own between two frames. Payloads are skipped, not parsed.
 */

/** A close frame with the code 1001, "going away". */
export const GOING_AWAY: Uint8Array = Uint8Array.of(0x88, 2, 0x03, 0xe9);

const OPCODE_CLOSE = 8;
/**
 * The size in bytes of a frame's extended length. The values 126 and 127 in the header's second byte announce
 * that such a length follows.
 */
const LENGTH_BYTES: Readonly<Record<number, number>> = { 126: 2, 127: 8 };

export class WebSocketFrames {
  /** Whether the server has begun its own close frame. */
  hasClose = false;
  #header: number[] = [];
  #payloadLeft = 0;

  get isAtBoundary(): boolean {
    return this.#header.length === 0 && this.#payloadLeft === 0;
  }

  /**
   * Advances through the current frame, starting at the index `from`. Returns the index after that frame, or
   * the length of `bytes` if the frame continues.
   */
  skipFrame(bytes: Uint8Array, from: number): number {
    let at = from;
    while (this.#payloadLeft === 0 && at < bytes.length) {
      this.#addToHeader(bytes[at++] ?? 0);
      if (this.isAtBoundary) return at;
    }
    const skipped = Math.min(this.#payloadLeft, bytes.length - at);
    this.#payloadLeft -= skipped;
    return at + skipped;
  }

  /**
   * Adds a byte to the current frame's header. A server's frames have no mask, so the header ends with the
   * length.
   */
  #addToHeader(byte: number): void {
    this.#header.push(byte);
    const [first = 0, length, ...extended] = this.#header;
    if (length === undefined || extended.length < (LENGTH_BYTES[length] ?? 0)) return;
    this.hasClose ||= (first & 0x0f) === OPCODE_CLOSE;
    this.#payloadLeft = extended.length === 0 ? length : extended.reduce((sum, next) => sum * 256 + next);
    this.#header = [];
  }
}
