/** Errors for invalid messages, and helpers for all codecs. */
import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import { assert } from '../lib/assert.ts';
import { BatonError } from '../lib/errors.ts';
import { limits } from '../lib/limits.ts';
import { NumberReader } from './number-reader.ts';
import { NumberWriter } from './number-writer.ts';

/**
 * `malformed`: not decodable, or a field is out of bounds. `unknown-kind`: well formed, but newer than this
 * build.
 */
export class WireError extends BatonError {
  readonly problem: 'malformed' | 'unknown-kind';

  constructor(problem: 'malformed' | 'unknown-kind', what: string, cause?: unknown) {
    super(
      'invalid-argument',
      `${what}: ${problem === 'malformed' ? 'malformed message' : 'message of an unknown kind'}`,
      {
        fields: { path: what },
        cause,
      },
    );
    this.problem = problem;
  }
}

interface Encodable<T> {
  encode(message: T, writer: BinaryWriter): BinaryWriter;
}

interface Decodable<T> {
  decode(reader: NumberReader): T;
}

/** Shared by all messages, so that its buffer is allocated once. The result of finish() is a copy. */
let writer = new NumberWriter();

/**
 * Shared by all messages. Decoding is synchronous and never nested; a conversion may decode another message,
 * because it runs after decoding.
 */
const reader = new NumberReader();

/** Encodes what is no message of its own, such as an entry of the log. */
export function encode<T>(type: Encodable<T>, message: T): Uint8Array {
  try {
    return type.encode(message, writer).finish();
  } catch (error) {
    // The old writer contains the beginning of the failed message.
    writer = new NumberWriter();
    throw error;
  }
}

/** Encodes one bus message. Callers split long lists, so a message over the limit is a bug. */
export function pack<T>(type: Encodable<T>, message: T): Uint8Array {
  const bytes = encode(type, message);
  assert(bytes.length <= limits.messageBytes, `a message of ${bytes.length} bytes is over the limit`);
  return bytes;
}

/**
 * Decodes and converts a message. Every error is a WireError that names the message. Unknown fields are
 * ignored.
 */
export function unpack<W, T>(
  what: string,
  type: Decodable<W>,
  bytes: Uint8Array,
  convert: (wire: W) => T,
): T {
  return converted(what, decoded(what, type, bytes), convert);
}

/**
 * Like {@link unpack}, for replicated data. Unknown fields are an error, because ignoring them would make the
 * replicas' states differ.
 */
export function unpackWhole<W, T>(
  what: string,
  type: Decodable<W>,
  bytes: Uint8Array,
  convert: (wire: W) => T,
): T {
  const wire = decoded(what, type, bytes);
  if (reader.hasSkipped) throw new WireError('unknown-kind', what);
  return converted(what, wire, convert);
}

function decoded<W>(what: string, type: Decodable<W>, bytes: Uint8Array): W {
  try {
    return type.decode(reader.open(bytes));
  } catch (error) {
    throw new WireError('malformed', what, error);
  }
}

function converted<W, T>(what: string, wire: W, convert: (wire: W) => T): T {
  try {
    return convert(wire);
  } catch (error) {
    if (error instanceof WireError) throw error;
    throw new WireError('malformed', what, error);
  }
}

export function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new WireError('malformed', what);
  return value;
}

/** Removes unknown fields of a newer sender, so that core does not send them on. */
export function fieldsOf<T extends { _unknownFields?: unknown }>(message: T): Omit<T, '_unknownFields'> {
  const { _unknownFields: _, ...fields } = message;
  return fields;
}

/** Checks a oneof. It is undefined if it is unset or has a case of a newer sender. */
export function known<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new WireError('unknown-kind', what);
  return value;
}

/** Converts text to one of the given names. */
export function oneOf<T extends string>(what: string, names: readonly T[]): (text: string) => T {
  return (text) =>
    known(
      names.find((name) => name === text),
      what,
    );
}

/** Converts between an enumeration of the schema and core's strings. */
export function enumeration<T extends string>(
  what: string,
  values: Readonly<Record<T, number>>,
): { to: (value: T) => number; from: (wire: number) => T } {
  const back = new Map<number, T>(
    Object.entries<number>(values).map(([name, number]) => [number, name as T]),
  );
  return { to: (value) => values[value], from: (wire) => known(back.get(wire), what) };
}
