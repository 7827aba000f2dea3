/**
 * The frames of a multiplexed connection between a data plane and a worker (docs/internals/protocol.md). Each has a header of eight bytes,
 * in network order: type (1), length of the payload (3), and stream (4).
 */

/** The protocol's name in ALPN (RFC 7301). A change of the frames needs a new one. */
export const MUX_PROTOCOL = 'baton-mux/1';

export const FRAME = {
  open: 1,
  accept: 2,
  data: 3,
  credit: 4,
  end: 5,
  close: 6,
  reset: 7,
  ping: 8,
  pong: 9,
  goAway: 10,
} as const;
export type FrameType = (typeof FRAME)[keyof typeof FRAME];

const HEADER_BYTES = 8;
export const MAX_DATA_BYTES = 32_768;
/** Of a sandbox id or a reason. */
const MAX_TEXT_BYTES = 512;
export const EMPTY: Buffer = Buffer.alloc(0);

interface Shape {
  readonly minBytes: number;
  readonly maxBytes: number;
  /** Otherwise it applies to the connection, and its stream is 0. */
  readonly hasStream: boolean;
}

const SHAPES: Readonly<Record<number, Shape>> = {
  [FRAME.open]: { minBytes: 0, maxBytes: MAX_TEXT_BYTES, hasStream: true },
  [FRAME.accept]: { minBytes: 0, maxBytes: 0, hasStream: true },
  [FRAME.data]: { minBytes: 1, maxBytes: MAX_DATA_BYTES, hasStream: true },
  [FRAME.credit]: { minBytes: 4, maxBytes: 4, hasStream: true },
  [FRAME.end]: { minBytes: 0, maxBytes: 0, hasStream: true },
  [FRAME.close]: { minBytes: 0, maxBytes: 0, hasStream: true },
  [FRAME.reset]: { minBytes: 0, maxBytes: MAX_TEXT_BYTES, hasStream: true },
  [FRAME.ping]: { minBytes: 0, maxBytes: 0, hasStream: false },
  [FRAME.pong]: { minBytes: 0, maxBytes: 0, hasStream: false },
  [FRAME.goAway]: { minBytes: 0, maxBytes: MAX_TEXT_BYTES, hasStream: false },
};

/** The peer has violated the protocol, and the connection must be closed. */
export class MuxError extends Error {
  override readonly name = 'MuxError';
}

export interface Frame {
  readonly type: FrameType;
  readonly stream: number;
  readonly payload: Buffer;
}

export const textPayload = (text: string): Buffer => Buffer.from(text).subarray(0, MAX_TEXT_BYTES);

export function encodeFrames(frames: readonly Frame[]): Buffer {
  let total = 0;
  for (const { payload } of frames) total += HEADER_BYTES + payload.length;
  const bytes = Buffer.allocUnsafe(total);
  let at = 0;
  for (const { type, stream, payload } of frames) {
    bytes.writeUInt32BE((type << 24) | payload.length, at);
    bytes.writeUInt32BE(stream, at + 4);
    bytes.set(payload, at + HEADER_BYTES);
    at += HEADER_BYTES + payload.length;
  }
  return bytes;
}

/** Buffers one frame at most. A frame is passed on whole, because each piece of it would cost its reader a system call. */
export class FrameParser {
  readonly #onFrame: (type: FrameType, stream: number, payload: Buffer) => void;
  /** The header, or the frame, that has not arrived in full. */
  #partial: Buffer | undefined = undefined;
  #filledBytes = 0;

  constructor(onFrame: (type: FrameType, stream: number, payload: Buffer) => void) {
    this.#onFrame = onFrame;
  }

  /** @throws MuxError */
  read(bytes: Buffer): void {
    let at = 0;
    while (this.#partial !== undefined) {
      const partial = this.#partial;
      const copied = bytes.copy(partial, this.#filledBytes, at);
      this.#filledBytes += copied;
      at += copied;
      if (this.#filledBytes < partial.length) return;
      this.#partial = undefined;
      this.#readFrames(partial, 0);
    }
    this.#readFrames(bytes, at);
  }

  #readFrames(bytes: Buffer, from: number): void {
    for (let at = from; at < bytes.length;) {
      const start = at + HEADER_BYTES;
      const end = start > bytes.length ? start : start + checkedLength(bytes, at);
      if (end > bytes.length) {
        this.#partial = Buffer.allocUnsafe(end - at);
        this.#filledBytes = bytes.copy(this.#partial, 0, at);
        return;
      }
      this.#onFrame(bytes[at] as FrameType, bytes.readUInt32BE(at + 4), bytes.subarray(start, end));
      at = end;
    }
  }
}

/** @returns the length of the payload @throws MuxError */
function checkedLength(bytes: Buffer, at: number): number {
  const word = bytes.readUInt32BE(at);
  const type = word >>> 24;
  const length = word & 0xff_ff_ff;
  const stream = bytes.readUInt32BE(at + 4);
  const shape = SHAPES[type];
  if (shape === undefined) throw new MuxError(`unknown frame type ${type}`);
  if (length < shape.minBytes || length > shape.maxBytes || shape.hasStream !== (stream !== 0))
    throw new MuxError(`invalid frame: type ${type}, ${length} bytes, stream ${stream}`);
  return length;
}
