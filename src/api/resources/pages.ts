/**
 * Divides the API's lists into pages for its handlers, and joins the pages again for clients. A page token is
 * the highest key of the rows sent, so it stays valid when rows come and go, and under another leader.
 */
import { limits } from '../../lib/limits.ts';

export interface PageRequest {
  readonly pageSize?: number | undefined;
  readonly pageToken?: string | undefined;
}

export interface Page<Row> {
  readonly rows: readonly Row[];
  readonly nextPageToken?: string | undefined;
}

interface MessageType<Row> {
  encode(row: Row): { finish(): Uint8Array };
}

/** The bytes for the protobuf tag and length of a row in its reply. */
const FRAME_BYTES = 4;

/** Returns the size of a row on the wire. */
export function bytesOf<Row>(type: MessageType<Row>, row: Row): number {
  return type.encode(row).finish().length + FRAME_BYTES;
}

/**
 * Whether the client asks for pages. A client that does not would ignore `nextPageToken` and miss rows, so it
 * gets all rows at once.
 */
export const wantsPages = ({ pageSize, pageToken }: PageRequest): boolean =>
  (pageSize ?? pageToken) !== undefined;

/**
 * Whether the page has no room for the next row. An empty page always has room.
 * @param count the number of rows that it has
 * @param bytes its size with the next row
 */
export const isPageFull = ({ pageSize }: PageRequest, count: number, bytes: number): boolean =>
  count > 0 && (count === pageSize || bytes > limits.pageBytes);

/**
 * Returns the requested page. Pages follow the order of keys, but within a page the rows keep the order of
 * `all`.
 */
export function pageOf<Row>(
  all: readonly Row[],
  request: PageRequest,
  keyOf: (row: Row) => string,
  sizeOf: (row: Row) => number,
): Page<Row> {
  if (!wantsPages(request)) return { rows: all };
  const left = all
    .map((row) => ({ row, key: keyOf(row) }))
    .filter(({ key }) => key > (request.pageToken ?? ''));
  let bytes = 0;
  let last = '';
  for (const [count, { row, key }] of left.toSorted((a, b) => (a.key < b.key ? -1 : 1)).entries()) {
    bytes += sizeOf(row);
    if (isPageFull(request, count, bytes)) break;
    last = key;
  }
  const rows = left.filter(({ key }) => key <= last).map(({ row }) => row);
  return rows.length === left.length ? { rows } : { rows, nextPageToken: last };
}

/** Calls {@link pageOf} for messages whose key is their `id`. */
export function pageById<Row extends { readonly id: string }>(
  type: MessageType<Row>,
  all: readonly Row[],
  request: PageRequest,
): Page<Row> {
  return pageOf(
    all,
    request,
    ({ id }) => id,
    (row) => bytesOf(type, row),
  );
}

/** Reads all pages, and returns the last one with the rows of all in its `fields`. */
export async function allPages<Reply>(
  fields: readonly string[],
  ask: (pageToken: string) => Promise<Reply>,
): Promise<Reply> {
  const pages: Record<string, unknown>[] = [];
  for (let token: unknown = ''; typeof token === 'string'; token = pages.at(-1)?.['nextPageToken'])
    pages.push((await ask(token)) as Record<string, unknown>);
  const lists = fields.map((field) => [field, pages.flatMap((page) => page[field])]);
  return { ...pages.at(-1), ...Object.fromEntries(lists) } as Reply;
}
