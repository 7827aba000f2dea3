/**
 * A replacer for JSON.stringify. Messages keep unknown fields of a newer replica as bytes, so that they can be forwarded; these are not part of
 * the output.
 */
export function withoutUnknown(key: unknown, value: unknown): unknown {
  return key === '_unknownFields' ? undefined : value;
}
