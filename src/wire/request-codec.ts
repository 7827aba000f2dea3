/** Queries for request records, and their replies. */
import type { RequestQuery, RequestReply } from '../core/requests/record.ts';
import * as wire from './gen/baton/v1/requests.ts';
import { fieldsOf, pack, unpack } from './wire-error.ts';

export const encodeRequestQuery = (query: RequestQuery): Uint8Array => pack(wire.RequestQuery, query);

export function decodeRequestQuery(bytes: Uint8Array): RequestQuery {
  return unpack('request query', wire.RequestQuery, bytes, fieldsOf);
}

export function encodeRequestReply({ records, cursor, truncated }: RequestReply): Uint8Array {
  return pack(wire.RequestReply, {
    records: records.map((record) => ({ ...record, stages: [...record.stages] })),
    cursor,
    truncated,
  });
}

export function decodeRequestReply(bytes: Uint8Array): RequestReply {
  return unpack('request reply', wire.RequestReply, bytes, ({ records, cursor, truncated }) => ({
    records: records.map((record) => ({ ...fieldsOf(record), stages: record.stages.map(fieldsOf) })),
    cursor,
    truncated,
  }));
}
