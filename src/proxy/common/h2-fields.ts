/**
 * Converts between baton's header lists and the forms that `node:http2` takes and gives, for both the server
 * and the client of the proxy. Node throws on headers that HTTP/2 does not allow, and these headers come from
 * callers and sandboxes. So such headers are dropped or joined first.
 */
import { constants, type OutgoingHttpHeaders } from 'node:http2';
import type { HeaderList } from '../../ports/http-front.ts';

/** The headers that concern an HTTP/1.1 connection, and are dropped in HTTP/2 (RFC 9113, section 8.2.2). */
const OF_CONNECTION: ReadonlySet<string> = new Set([
  'connection',
  'http2-settings',
  'keep-alive',
  'proxy-connection',
  'te',
  'transfer-encoding',
  'upgrade',
]);

/**
 * The standard headers that `node:http2` knows, except `set-cookie`. Their repeated values are joined,
 * because Node throws if some of them are repeated, and which ones depends on its version.
 */
const JOINED: ReadonlySet<unknown> = new Set(
  Object.entries(constants)
    .filter(([key, name]) => key.startsWith('HTTP2_HEADER_') && name !== 'set-cookie')
    .map(([, name]) => name),
);

/**
 * Returns the headers as an object for `node:http2`, without those in `OF_CONNECTION`. Repeated standard
 * headers other than `set-cookie` are joined (RFC 9110, section 5.3). Others stay apart, because to a gRPC
 * server each line is one value of the metadata.
 */
export function fieldsOf(headers: HeaderList): OutgoingHttpHeaders {
  // The object has no prototype, because a header may be called `constructor`.
  const fields = Object.create(null) as Record<string, string | string[]>;
  for (const [name, value] of headers) {
    if (OF_CONNECTION.has(name)) continue;
    const before = fields[name];
    if (before === undefined) fields[name] = value;
    else fields[name] = JOINED.has(name) ? `${String(before)}, ${value}` : [before, value].flat();
  }
  return fields;
}

/**
 * Returns the headers without pseudo-headers, from the raw list of names and values that `node:http2` gives.
 * Node's object of headers is not used, because repeated headers are lost or joined in it.
 */
export function listOf(raw: readonly string[]): [string, string][] {
  const headers: [string, string][] = [];
  for (let i = 0; i + 1 < raw.length; i += 2) {
    const [name = '', value = ''] = [raw[i], raw[i + 1]];
    if (!name.startsWith(':')) headers.push([name, value]);
  }
  return headers;
}

export function statusOf(raw: readonly string[]): number {
  return Number(raw[raw.indexOf(':status') + 1]);
}
