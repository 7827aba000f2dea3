/**
 * Writes 64-bit fields directly from numbers. The library's writer makes a BigInt first. Nearly all values
 * (terms, indexes, sequence numbers) fit 32 bits, and a 32-bit varint has the same bytes.
 */
import { BinaryWriter } from '@bufbuild/protobuf/wire';

const UINT32_MAX = 0xffff_ffff;

export class NumberWriter extends BinaryWriter {
  override uint64(value: string | number | bigint): this {
    return typeof value === 'number' && value <= UINT32_MAX ? this.uint32(value) : super.uint64(value);
  }
}
