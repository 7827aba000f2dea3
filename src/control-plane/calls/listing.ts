/**
 * Lists asynchronous calls for the API (operations.ts). The open ones, which wait or run, come from the
 * leader's index in memory. The index has no ended calls, so those that have succeeded or failed are read
 * from the NATS stream that stores all calls, latest first. Cancelled calls are not listed. A stream can only
 * be read forwards, so it is read in growing ranges from its end.
 */
import type { CallQuery, CallsBackend } from '../../api/server/calls-backend.ts';
import type { CallRecords } from '../../calls/records.ts';
import { isExpired } from '../../core/calls/transitions.ts';
import { uidOfCall, type CallHead, type CallState } from '../../core/model/call.ts';
import { reaches } from '../../core/model/cluster/token.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import { callFilter, decodeCallHead } from '../../wire/call-codec.ts';
import type { CallIndex } from './call-index.ts';

/** Each range of the stream that is read is this many times as long as the one before. */
const GROWTH = 8;

export interface Listed {
  readonly index: CallIndex;
  readonly records: CallRecords;
  readonly nowMs: number;
  readonly exists: (uid: FunctionUid) => boolean;
}

/**
 * Returns one page. The first begins with the oldest open calls, unless the query is for failed calls. The
 * result's `before` selects the next page, and is 0 on the last.
 */
export async function listCalls(listed: Listed, query: CallQuery): ReturnType<CallsBackend['list']> {
  const { limit, isFailed, before } = query;
  const open = isFailed || before > 0 ? [] : oldestOpen(listed, query);
  const wanted = limit - open.length;
  const end = before > 0 ? before : listed.index.follower.seq + 1;
  const states: readonly CallState[] = isFailed ? ['failed'] : ['failed', 'succeeded'];
  const found = await Promise.all(
    states.map((state) => latestEnded(listed, { ...query, before: end, limit: wanted + 1 }, state)),
  );
  const ended = found.flat().sort((a, b) => b.seq - a.seq);
  return {
    rows: [...open, ...ended.slice(0, wanted)],
    before: ended.length > wanted ? (ended[wanted - 1]?.seq ?? end) : 0,
  };
}

function oldestOpen({ index: { scheduler }, exists }: Listed, { uid, prefix, limit }: CallQuery): CallHead[] {
  const queues = uid === undefined ? [...scheduler.queues.values()] : [scheduler.queues.get(uid)];
  return queues
    .flatMap((queue) =>
      queue !== undefined && reaches({ prefix }, queue.name) && exists(queue.uid)
        ? queue.byAge.smallest(limit)
        : [],
    )
    .map(({ head }) => head)
    .sort((a, b) => a.firstDueMs - b.firstDueMs)
    .slice(0, limit);
}

/**
 * Returns the latest calls that ended in this state, in no particular order. There are at least `limit` if as
 * many exist.
 */
async function latestEnded(
  listed: Listed,
  { uid, prefix, limit, before }: CallQuery,
  state: CallState,
): Promise<CallHead[]> {
  const { index, records, nowMs, exists } = listed;
  const found: CallHead[] = [];
  for (
    let last = before - 1, span = GROWTH * limit;
    last > 0 && found.length < limit;
    last -= span, span *= GROWTH
  ) {
    const range: CallHead[] = [];
    await records.scan(callFilter(state, uid), Math.max(0, last - span), (record) => {
      if (record.seq > last) return 'stop';
      const head = decodeCallHead(record);
      // A failed call that was retried is open again, but its old record remains for a moment, and is
      // skipped.
      const isCurrent = !isExpired(head, nowMs) && index.scheduler.head(head.id) === undefined;
      if (isCurrent && reaches({ prefix }, head.name) && exists(uidOfCall(head.id))) range.push(head);
      if (range.length === 2 * limit) range.splice(0, limit);
      return undefined;
    });
    found.push(...range);
  }
  return found;
}
