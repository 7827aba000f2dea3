/**
 * Normalizes the path of a request whose host name has routes, which lead path prefixes to functions.
 * host-route-table.ts matches the normalized path against those prefixes. The function receives the same
 * segments, but with the percent escapes as the caller wrote them, because a signature of the request may
 * cover them.
 */

/** Matches anything that some server reads differently from its plain spelling. */
const UNUSUAL = /[%\\;#]|\/[./]/;
const MALFORMED = /#|%(?![0-9a-f]{2})/i;
const UNRESERVED = /[\w.~-]/;
/** Matches the escapes of separators, and of the reserved characters that a route may have. */
const DECODED_BY_SOME = /%(?:2[146-9BCF]|3[ABD]|40|5C)/g;
const PARAMETERS = /;[^/]*/g;
const DOT_SEGMENT = /\/\.\.?(?:\/|$)/;

/** Whether all servers read the path alike, so that it needs no normalization. */
export const isPlainPath = (path: string): boolean => !UNUSUAL.test(path);

/**
 * Normalizes a path as in RFC 3986, section 6.2.2: escapes are in upper case, unreserved characters are
 * decoded, and dot segments are removed. A URL parser takes `\` for a slash and a leading `//` for a host
 * (WHATWG URL, "relative slash state"), so the result has neither.
 * @returns undefined if the path has a fragment or an incomplete escape
 */
export function normalizePath(path: string): string | undefined {
  if (MALFORMED.test(path)) return undefined;
  return withNormalEscapes(withoutDotSegments(path));
}

/**
 * Returns the path to send to the function: the segments of the normalized path, as the caller wrote them.
 * The segments of the route's prefix are normalized too, unless they differ only in the case of escapes. So a
 * server that decodes nothing also sees the prefix that was matched.
 */
export function pathAsSent(path: string, route: string): string {
  const segments = withoutDotSegments(path).split('/');
  const ofRoute = route.split('/');
  return segments.map((one, i) => (one.length > (ofRoute[i] ?? one).length ? ofRoute[i] : one)).join('/');
}

function withNormalEscapes(text: string): string {
  return text.replaceAll(/%../g, (escape) => {
    const character = decodeEscape(escape);
    return UNRESERVED.test(character) ? character : escape.toUpperCase();
  });
}

function withoutDotSegments(path: string): string {
  const segments = path.replaceAll('\\', '%5C').split('/').slice(1);
  const resolved: string[] = [];
  for (const [i, segment] of segments.entries()) {
    const normal = withNormalEscapes(segment);
    if (normal === '..') resolved.pop();
    if (normal !== '.' && normal !== '..') resolved.push(segment);
    else if (i === segments.length - 1) resolved.push('');
  }
  return withOneSlash(resolved.join('/'));
}

/** Returns the path with exactly one leading slash. */
export const withOneSlash = (path: string): string => path.replace(/^\/*/, '/');

/**
 * Returns the ways in which lenient servers read a normalized path: they decode slashes, merge them, and drop
 * `;parameters` before or after decoding.
 * @returns undefined if such a server would find a dot segment
 */
export function lenientReadings(path: string): readonly string[] | undefined {
  const readings = [path, path.replaceAll(PARAMETERS, '')].map((one) =>
    one
      .replaceAll(DECODED_BY_SOME, decodeEscape)
      .replaceAll('\\', '/')
      .replaceAll(PARAMETERS, '')
      .replaceAll(/\/+/g, '/'),
  );
  return readings.some((reading) => DOT_SEGMENT.test(reading)) ? undefined : readings;
}

const decodeEscape = (escape: string): string => String.fromCharCode(Number.parseInt(escape.slice(1), 16));
