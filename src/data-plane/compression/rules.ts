/**
 * Decides which responses are compressed, and rewrites their headers
 * (docs/reference/requests.md#compression). compression.ts asks two questions. `isCompressible` looks only at
 * the response, and also decides whether it gets `Vary`. `takesGzip` looks at the request.
 */
import { VOUCHER_HEADER } from '../../lib/voucher-header.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import { namesOwnHost } from '../http/browser-requests.ts';
import { compressedTag } from '../http/entity-tags.ts';
import { hasToken, headerOf, valuesOf } from '../http/headers.ts';

/** A body or piece below this size is not compressed, because it fits one packet anyway. */
export const MIN_BODY_BYTES = 1_024;

const TEXT = /^text\/|^[^;]*[/+-](?:json|jsonl|ndjson|xml|yaml|javascript|wasm|ttf|otf)\s*(?:;|$)/i;
/** Matches the content types of message streams, which are not compressed. */
const MESSAGES = /^(?:text\/event-stream|application\/(?:grpc|connect\+))/i;
/** These headers describe or sign the body's bytes, which therefore must not change. */
const BINDS_BYTES: ReadonlySet<string> = new Set([
  'content-encoding',
  'content-range',
  'content-digest',
  'content-md5',
  'digest',
  'repr-digest',
  'signature',
]);
/** The statuses, other than 304, whose responses have no body, or only a range of one. */
const UNCHANGED_STATUSES: ReadonlySet<number> = new Set([101, 204, 205, 206]);

/**
 * Whether this response is compressed for callers that accept gzip. A 304 has no body, so for it the question
 * is whether the response in the caller's cache may have been compressed.
 */
export function isCompressible(status: number, headers: HeaderList): boolean {
  if (status !== 304 && Number(headerOf(headers, 'content-length')) < MIN_BODY_BYTES) return false;
  const type = headerOf(headers, 'content-type');
  const isText = type === undefined ? status === 304 : TEXT.test(type) && !MESSAGES.test(type);
  if (!isText || UNCHANGED_STATUSES.has(status)) return false;
  return !headers.some(bindsBytes) && !forbidsTransform(headers) && !isSizedDownload(headers);
}

/** Whether the header is one of `BINDS_BYTES`, or announces one as a trailer. */
function bindsBytes([name, value]: HeaderList[number]): boolean {
  return name === 'trailer'
    ? [...BINDS_BYTES].some((field) => hasToken(value, field))
    : BINDS_BYTES.has(name);
}

/**
 * Whether the response is a download with a length, which a browser needs to show the progress and to resume.
 */
function isSizedDownload(headers: HeaderList): boolean {
  const isAttachment = /^attachment\b/i.test(headerOf(headers, 'content-disposition') ?? '');
  return isAttachment && headerOf(headers, 'content-length') !== undefined;
}

/**
 * Whether the response to this request may be compressed. HTTP/1.0, which nginx uses by default, is excluded
 * because it has no chunks: without its length, a response that breaks off would look complete.
 */
export function takesGzip({ method, headers, isGrpc, protocol }: InboundRequest): boolean {
  return (
    acceptsGzip(valuesOf(headers, 'accept-encoding') ?? '') &&
    method !== 'HEAD' &&
    protocol !== 'HTTP/1.0' &&
    isGrpc !== true &&
    headerOf(headers, 'range') === undefined &&
    headerOf(headers, VOUCHER_HEADER) === undefined &&
    !forbidsTransform(headers) &&
    !mayLeakSecret(headers)
  );
}

function forbidsTransform(headers: HeaderList): boolean {
  return headers.some(([name, value]) => name === 'cache-control' && hasToken(value, 'no-transform'));
}

/** Whether `Accept-Encoding` allows gzip, and does not prefer the plain body (RFC 9110, section 12.5.3). */
function acceptsGzip(accepted: string): boolean {
  const weights = new Map<string, number>();
  for (const item of accepted.toLowerCase().split(',')) {
    const [coding = '', weight = '1'] = item.split(/;\s*q=/);
    weights.set(coding.trim(), Number(weight));
  }
  const gzip = weights.get('gzip') ?? weights.get('*') ?? 0;
  return gzip > 0 && gzip >= (weights.get('identity') ?? 0);
}

/**
 * Whether the request has a cookie or a Basic password, and comes from another site, as in the BREACH attack.
 * There, a site makes a browser send guesses, and the compressed size shows which one is in the page.
 */
function mayLeakSecret(headers: HeaderList): boolean {
  const hasPassword = /^basic /i.test(headerOf(headers, 'authorization') ?? '');
  if (!hasPassword && headerOf(headers, 'cookie') === undefined) return false;
  const site = headerOf(headers, 'sec-fetch-site');
  return site === undefined ? namesOwnHost(headers) === false : site === 'cross-site';
}

/**
 * Adds `Accept-Encoding` to `Vary`, so that caches store the compressed and the plain response separately.
 */
export function withVary(headers: HeaderList): HeaderList {
  const vary = valuesOf(headers, 'vary');
  if (vary === undefined) return [...headers, ['vary', 'Accept-Encoding']];
  if (hasToken(vary, 'accept-encoding') || hasToken(vary, '*')) return headers;
  return [...headers.filter(([name]) => name !== 'vary'), ['vary', `${vary}, Accept-Encoding`]];
}

/**
 * Returns the headers of the compressed response. The length and the offer of ranges apply only to the plain
 * body.
 */
export function gzipHeaders(headers: HeaderList): HeaderList {
  const others = headers.filter(([name]) => name !== 'content-length' && name !== 'accept-ranges');
  return [...withCompressedTag(others), ['content-encoding', 'gzip']];
}

/**
 * Returns the headers of a 304. A compressed response has its own ETag, and a cache finds the response that a
 * 304 renews by its ETag (RFC 9111, section 4.3.4). So the 304 gets the compressed response's ETag if the
 * caller has sent that one.
 *
 * A 304 without `Vary` gets none, because the cache would replace the stored `Vary` with the new value.
 */
export function notModifiedHeaders(request: HeaderList, given: HeaderList): HeaderList {
  const headers = headerOf(given, 'vary') === undefined ? given : withVary(given);
  const tag = headerOf(headers, 'etag');
  const isCompressed = tag !== undefined && valuesOf(request, 'if-none-match')?.includes(compressedTag(tag));
  return isCompressed === true ? withCompressedTag(headers) : headers;
}

function withCompressedTag(headers: HeaderList): HeaderList {
  return headers.map((header) => (header[0] === 'etag' ? ['etag', compressedTag(header[1])] : header));
}
