/**
 * Removes protobuf's unknown fields from JSON output, for the HTTP API and the command line. Messages keep
 * the unknown fields of a newer replica as bytes, so that they can be forwarded. `withoutUnknown` is a
 * replacer for JSON.stringify that omits them.
 */
export function withoutUnknown(key: unknown, value: unknown): unknown {
  return key === '_unknownFields' ? undefined : value;
}
