/**
 * The response for one file of a site: validators, ranges and compression (RFC 9110, sections 12.5.3, 13 and
 * 14).
 *
 * The ETag is a hash of the content, so an unchanged file gets 304 also after a deployment. Text, fonts and
 * WebAssembly of 256 bytes to 32 MiB get Brotli or gzip. A request may have one range.
 */
import { fresh } from 'fresh';
import Negotiator from 'negotiator';
import { combineRanges, parse as parseRange, type Range } from 'range-parser';
import type { SiteFile } from '../../lib/formats.ts';
import { SiteContents, type Encoding } from './site-contents.ts';
import { andThen, type Field, type SiteRequest, type SiteResponse, type Soon } from './site-response.ts';

const COMPRESSIBLE = /^text\/|[/+](?:json|xml|javascript|wasm|ttf|otf)\b|icon$/;
const MIN_COMPRESSED_BYTES = 256;
const MAX_COMPRESSED_BYTES = 32 * 1_048_576;
/** Bits of the code that range-parser returns. Each is set if it applies to any range of the header. */
const RANGE_MALFORMED = 1;
const RANGE_UNSATISFIABLE = 2;

export class FileResponses {
  readonly #contents: SiteContents;

  constructor(directory: string) {
    this.#contents = new SiteContents(directory);
  }

  of(request: SiteRequest, path: string, file: SiteFile, status: number): Soon<SiteResponse> {
    const range = status === 200 ? rangeOf(request, file) : undefined;
    const encoding = range === undefined ? encodingOf(request, file) : undefined;
    const etag = encoding === undefined ? `"${file.hash}"` : `"${file.hash}-${encoding}"`;
    const headers: Field[] = [['cache-control', cacheControlOf(file, status)]];
    if (isCompressible(file)) headers.push(['vary', 'Accept-Encoding']);
    if (status === 200) {
      headers.push(['etag', etag]);
      headers.push(['accept-ranges', 'bytes']);
      const validators = { getHeader: (name: string) => (name === 'etag' ? etag : undefined) };
      if (fresh({ 'if-none-match': request.headers.get('if-none-match') }, validators))
        return { status: 304, headers, body: null };
    }
    if (range === 'unsatisfiable') {
      const refusal: Field[] = [
        ['content-range', `bytes */${file.bytes}`],
        ['content-length', '0'],
      ];
      return { status: 416, headers: refusal, body: null };
    }
    headers.push(['content-type', file.type]);
    headers.push(['x-content-type-options', 'nosniff']);
    const isHead = request.method === 'HEAD';
    if (encoding !== undefined)
      return this.#contents.compressed(path, file, encoding).then((body) => {
        headers.push(['content-encoding', encoding], ['content-length', `${body.length}`]);
        return { status, headers, body: isHead ? null : body, isCompressed: true };
      });
    const span = range ?? { start: 0, end: file.bytes - 1 };
    if (range !== undefined) headers.push(['content-range', `bytes ${span.start}-${span.end}/${file.bytes}`]);
    headers.push(['content-length', `${span.end + 1 - span.start}`]);
    const content = isHead ? null : this.#contents.body(path, file, span);
    return andThen<SiteResponse['body'], SiteResponse>(content, (body) => ({
      status: range === undefined ? status : 206,
      headers,
      body,
    }));
  }
}

function cacheControlOf({ isImmutable }: SiteFile, status: number): string {
  if (status !== 200) return 'no-store';
  // Without `public`, shared caches keep no response to a request with credentials.
  return isImmutable === true ? 'max-age=31536000, immutable' : 'no-cache';
}

function isCompressible({ type, bytes }: SiteFile): boolean {
  return bytes >= MIN_COMPRESSED_BYTES && bytes <= MAX_COMPRESSED_BYTES && COMPRESSIBLE.test(type);
}

function encodingOf({ headers }: SiteRequest, file: SiteFile): Encoding | undefined {
  const header = headers.get('accept-encoding');
  if (header === null || !isCompressible(file)) return undefined;
  const negotiator = new Negotiator({ headers: { 'accept-encoding': header } });
  const accepted = negotiator.encodings(['br', 'gzip']);
  return (['br', 'gzip'] as const).find((encoding) => accepted.includes(encoding));
}

/** Undefined: the whole file is sent, which is also allowed for several ranges. */
function rangeOf({ method, headers }: SiteRequest, file: SiteFile): Range | 'unsatisfiable' | undefined {
  const header = headers.get('range') ?? '';
  const isSameFile = (headers.get('if-range') ?? `"${file.hash}"`) === `"${file.hash}"`;
  if (method !== 'GET' || !header.startsWith('bytes=') || !isSameFile) return undefined;
  const { code, ranges } = parseRange(file.bytes, header);
  if ((code & RANGE_MALFORMED) !== 0) return undefined;
  if (ranges.length === 0 && (code & RANGE_UNSATISFIABLE) !== 0) return 'unsatisfiable';
  const combined = combineRanges(ranges);
  return combined.length === 1 ? combined[0] : undefined;
}
