/**
 * Marks the ETag of a response that the data plane compresses (compression/rules.ts), and removes that mark
 * from the conditions of later requests (headers.ts), so that the function sees its own tags.
 *
 * A strong ETag promises the same bytes, so that of a compressed response gets a suffix (RFC 9110, section
 * 8.8.3.3). Making it weak would not do, because a weak tag never passes `If-Match`. The suffix is not
 * `-gzip`, which servers add for their own compression.
 */
const SUFFIX = '-baton-gzip"';
/** The request headers from whose tags the suffix is removed. `If` is WebDAV's (RFC 4918, section 10.4). */
const CONDITIONS: ReadonlySet<string> = new Set(['if-none-match', 'if-match', 'if']);

/** Returns the ETag for the compressed form of a response. A weak tag (`W/"…"`) stays as it is. */
export function compressedTag(tag: string): string {
  return /^".*"$/.test(tag) ? tag.slice(0, -1) + SUFFIX : tag;
}

/**
 * Returns a request header's value with the function's own tags. `If-Range` keeps the suffix, because a range
 * of the plain body cannot continue compressed bytes.
 */
export function withOriginalTags(name: string, value: string): string {
  return CONDITIONS.has(name) ? value.replaceAll(SUFFIX, '"') : value;
}
