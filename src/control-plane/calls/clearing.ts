/**
 * Cancels or deletes all asynchronous calls of a function, for the API's operations (operations.ts). A
 * cancelled call ends with a record that its caller can read, while a purge removes the records. Both work in
 * a full store.
 */
import type { Purged, PurgeScope } from '../../api/server/calls-backend.ts';
import type { CallRecords } from '../../calls/records.ts';
import { asyncPolicy, type CallHead } from '../../core/model/call.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { holdsWithin } from '../../lib/waiting.ts';
import type { Clock } from '../../ports/system.ts';
import { callFilter } from '../../wire/call-codec.ts';
import type { CallIndex } from './call-index.ts';
import { PURGE_STEP } from './retention.ts';

const WHY = 'canceled with all calls of its function';
const CANCEL_BATCH = 5_000;
/**
 * The time limit for one batch of cancellations. A purge also waits up to this long for ended calls to be
 * settled (settlement.ts).
 */
const WAIT_MS = 3_000;
const POLL_MS = 10;

export interface Clearing {
  readonly fn: FunctionRecord;
  readonly records: CallRecords;
  readonly clock: Clock;
  /**
   * Returns the leader's index of open calls, after a short wait for the records that were written before.
   */
  readonly current: () => Promise<CallIndex>;
}

/**
 * Cancels one batch of the calls that were open at the sequence number `given`, where 0 means now. The
 * result's `until` is 0 after the last batch.
 */
export async function cancelAll(
  clearing: Clearing,
  given: number,
): Promise<{ canceled: number; until: number }> {
  const index = await clearing.current();
  const until = given > 0 ? given : index.follower.seq;
  const open = index.scheduler.queues.get(clearing.fn.uid)?.byAge.items ?? [];
  const heads = open.filter(({ firstSeq }) => firstSeq <= until).map(({ head }) => head);
  const { canceled, seen } = await cancel(clearing, index, heads.slice(0, CANCEL_BATCH));
  return { canceled, until: seen < heads.length ? until : 0 };
}

/**
 * Deletes a function's dead letters (calls that have failed for good). Unless `scope` is `failed` it also
 * deletes the results, and with `all` the open calls too.
 */
export async function purge(clearing: Clearing, scope: PurgeScope): Promise<Purged> {
  const { fn, clock, current } = clearing;
  const open = scope === 'all' ? await purgeOpen(clearing) : 0;
  const index = await current();
  const { seq } = index.follower;
  await holdsWithin(clock, () => index.settledSeq(fn.uid) >= seq, { everyMs: POLL_MS, timeoutMs: WAIT_MS });
  const deadLetters = await index.retention.remove(fn.uid, 'deadLetters', seq);
  const results = scope === 'failed' ? 0 : await index.retention.remove(fn.uid, 'results', seq);
  return { open, results, deadLetters };
}

/**
 * Removes the records of the open calls without a write for each, so that a large backlog takes only seconds.
 */
async function purgeOpen(clearing: Clearing): Promise<number> {
  const { fn, records, current } = clearing;
  const index = await current();
  const { scheduler } = index;
  const open = scheduler.queues.get(fn.uid)?.byAge.items ?? [];
  const heads = open.map(({ head }) => head).sort((a, b) => a.seq - b.seq);
  let [from, bytes] = [0, 0];
  for (const [at, { seq, storedBytes = 0 }] of heads.entries()) {
    bytes += storedBytes;
    if (at + 1 < heads.length && at + 1 - from < PURGE_STEP.calls && bytes < PURGE_STEP.bytes) continue;
    const filter = callFilter('waiting', fn.uid);
    await records.retrying(() => records.store.purge(filter, seq), records.patience());
    index.removed(heads.slice(from, at + 1));
    [from, bytes] = [at + 1, 0];
  }
  // A call that was begun or retried meanwhile has a later record, so it is cancelled instead.
  await current();
  await cancel(
    clearing,
    index,
    heads.flatMap(({ id }) => scheduler.head(id) ?? []),
  );
  return heads.length;
}

function cancel(
  { fn, records }: Clearing,
  index: CallIndex,
  heads: readonly CallHead[],
): ReturnType<CallIndex['cancel']> {
  return index.cancel(heads, WHY, asyncPolicy(fn.settings?.async), records.patience(WAIT_MS));
}
