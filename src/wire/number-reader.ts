/**
 * Reads 64-bit fields directly as numbers. The library's reader makes a BigInt, which the generated code
 * converts to text and then to a number: a tenth of all work for the inventories of many workers. The
 * generated code still refuses numbers that are not exact.
 */
import { BinaryReader } from '@bufbuild/protobuf/wire';

/** Maximum length of a varint: 64 bits in groups of seven. */
const MOST_BYTES = 10;
const NOTHING = new Uint8Array(0);

/**
 * The generated code calls toString() and converts the result to a number. This returns the number itself.
 */
class Printed {
  value = 0;

  toString(): string {
    return this.value as unknown as string;
  }
}

/** Private fields of the library's reader. */
interface Inner {
  buf: Uint8Array;
  len: number;
  view: DataView | undefined;
}

/** A reader that is reused for many messages: creating one costs as much as reading a heartbeat. */
export class NumberReader extends BinaryReader {
  readonly #inner = this as unknown as Inner;
  readonly #printed = new Printed();
  #bytes: Uint8Array = NOTHING;
  #hasSkipped = false;

  constructor() {
    super(NOTHING);
  }

  /** Starts reading a new message. */
  open(bytes: Uint8Array): this {
    const inner = this.#inner;
    this.#bytes = bytes;
    inner.buf = bytes;
    inner.len = bytes.length;
    inner.view = undefined;
    this.pos = 0;
    this.#hasSkipped = false;
    return this;
  }

  /** The message or a nested one has an unknown field. */
  get hasSkipped(): boolean {
    return this.#hasSkipped;
  }

  override skip(...element: Parameters<BinaryReader['skip']>): Uint8Array {
    this.#hasSkipped = true;
    return super.skip(...element);
  }

  /**
   * Returns a copy. A view would keep the whole received buffer, or a block of Node's pool, for as long as
   * the field is kept.
   */
  override bytes(): Uint8Array {
    return new Uint8Array(super.bytes());
  }

  /** Returns a {@link Printed}, not a string. It is valid until the next field is read. @throws RangeError */
  override uint64(): string {
    const bytes = this.#bytes;
    let value = 0;
    let weight = 1;
    for (let n = 0; n < MOST_BYTES; n++) {
      const byte = bytes[this.pos++];
      if (byte === undefined) throw new RangeError('premature EOF');
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) {
        this.#printed.value = value;
        return this.#printed as unknown as string;
      }
      weight *= 128;
    }
    throw new RangeError('invalid varint');
  }

  // Few messages have fields of these types, so the DataView is only created for them.

  override double(): number {
    this.#view();
    return super.double();
  }

  override float(): number {
    this.#view();
    return super.float();
  }

  /** Without a DataView, because every message has such a field in its sender's incarnation. */
  override fixed32(): number {
    const { pos } = this;
    const bytes = this.#bytes;
    const top = bytes[pos + 3];
    if (top === undefined) throw new RangeError('premature EOF');
    this.pos = pos + 4;
    return (
      ((bytes[pos] ?? 0) | ((bytes[pos + 1] ?? 0) << 8) | ((bytes[pos + 2] ?? 0) << 16) | (top << 24)) >>> 0
    );
  }

  override sfixed32(): number {
    this.#view();
    return super.sfixed32();
  }

  #view(): void {
    const { buffer, byteOffset, byteLength } = this.#bytes;
    this.#inner.view ??= new DataView(buffer, byteOffset, byteLength);
  }
}
