/** Header lists as `node:http2` takes them. It throws on what HTTP/2 cannot say, and the headers are those of strangers. */
import { constants, type OutgoingHttpHeaders } from 'node:http2';
import type { HeaderList } from '../../ports/http-front.ts';

/** They are about a connection of HTTP/1.1 (RFC 9113, section 8.2.2). */
const OF_CONNECTION: ReadonlySet<string> = new Set([
  'connection',
  'http2-settings',
  'keep-alive',
  'proxy-connection',
  'te',
  'transfer-encoding',
  'upgrade',
]);

/** The standard headers that `node:http2` knows. It throws if some of them are repeated, and which ones depends on its version. */
const JOINED: ReadonlySet<unknown> = new Set(
  Object.entries(constants)
    .filter(([key, name]) => key.startsWith('HTTP2_HEADER_') && name !== 'set-cookie')
    .map(([, name]) => name),
);

/** Repeated standard headers are joined (RFC 9110, section 5.3). Others stay apart: to gRPC servers each line is one value of the metadata. */
export function fieldsOf(headers: HeaderList): OutgoingHttpHeaders {
  // Without a prototype, because a header may be called `constructor`.
  const fields = Object.create(null) as Record<string, string | string[]>;
  for (const [name, value] of headers) {
    if (OF_CONNECTION.has(name)) continue;
    const before = fields[name];
    if (before === undefined) fields[name] = value;
    else fields[name] = JOINED.has(name) ? `${String(before)}, ${value}` : [before, value].flat();
  }
  return fields;
}

/** From the names and values that `node:http2` gives beside its object, in which repeated headers are lost or joined. */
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
