/**
 * The version of the bus protocol. Every payload begins with a mark and the sender's version, except the
 * empty payloads of probes and their answers. Two successive versions can run together
 * (docs/internals/protocol.md).
 */
import { BUS_VERSION } from '../core/model/capabilities.ts';

/**
 * An invalid protobuf tag (field 0, wire type 7), so that releases without a bus version refuse the payload.
 */
const MARK = 0x07;
const HEADER_BYTES = 2;

/** @param payload not empty */
export function withVersion(payload: Uint8Array, version: number = BUS_VERSION): Uint8Array {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
  bytes[0] = MARK;
  bytes[1] = version;
  bytes.set(payload, HEADER_BYTES);
  return bytes;
}

/** The sender's version. 0: a release without a bus version. The payload must not be empty. */
export function versionOf(bytes: Uint8Array): number {
  return bytes[0] === MARK ? (bytes[1] ?? 0) : 0;
}

/** The payload that {@link withVersion} was given, as a view. */
export function withoutVersion(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(HEADER_BYTES);
}
