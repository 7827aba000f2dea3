/** Codecs for the queries that replicas send to workers for the output of sandboxes. */
import { DISCARD_REASONS, type LogQuery, type LogReply } from '../core/model/messages/query.ts';
import { functionUid, sandboxId } from '../lib/ids.ts';
import * as wire from './gen/baton/v1/bus.ts';
import { enumeration, oneOf, pack, unpack } from './wire-error.ts';

const streams = enumeration<'stdout' | 'stderr'>('stream', { stdout: 1, stderr: 2 });
const reasonOf = oneOf('reason', DISCARD_REASONS);

export function encodeLogQuery({ filter, ...query }: LogQuery): Uint8Array {
  return pack(wire.LogQuery, { filter, ...query });
}

export function decodeLogQuery(bytes: Uint8Array): LogQuery {
  return unpack('log query', wire.LogQuery, bytes, (query) => ({
    uid: functionUid(query.uid),
    sandbox: query.sandbox === '' ? '' : sandboxId(query.sandbox),
    after: query.after,
    before: query.before,
    limit: query.limit,
    prefix: query.prefix,
    filter: query.filter,
    purge: query.purge,
  }));
}

export function encodeLogReply(reply: LogReply): Uint8Array {
  return pack(wire.LogReply, {
    ...reply,
    lines: reply.lines.map((line) => ({ ...line, stream: streams.to(line.stream) as wire.LogStream })),
  });
}

export function decodeLogReply(bytes: Uint8Array): LogReply {
  return unpack('log reply', wire.LogReply, bytes, (reply) => ({
    lines: reply.lines.map((line) => ({
      cursor: line.cursor,
      sandbox: sandboxId(line.sandbox),
      uid: functionUid(line.uid),
      revision: line.revision,
      wallMs: line.wallMs,
      stream: streams.from(line.stream),
      text: line.text,
      callId: line.callId,
    })),
    cursor: reply.cursor,
    dropped: reply.dropped,
    discarded: reply.discarded.map(({ uid, reason, lines, fromMs, toMs, cursor }) => ({
      uid: functionUid(uid),
      reason: reasonOf(reason),
      lines,
      fromMs,
      toMs,
      cursor,
    })),
    more: reply.more,
    reachedMs: reply.reachedMs,
    end: reply.end,
  }));
}
