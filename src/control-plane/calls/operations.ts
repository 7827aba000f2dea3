/**
 * The part of the API's backend for asynchronous calls: it lists, reads, cancels, retries, purges and pauses
 * them. It works on the present term's service (leader-calls.ts), whose index has the open calls, and on the
 * records in the store. A dead letter is a call that has failed for good, and a retry makes it open again.
 */
import type {
  CallQuery,
  CallsBackend,
  Purged,
  PurgeScope,
  QueueView,
} from '../../api/server/calls-backend.ts';
import { isFull, STORE_FULL, type StoredCall } from '../../calls/records.ts';
import { refusalOf, roomOf } from '../../core/calls/shares.ts';
import { isExpired, isTooLarge, retried } from '../../core/calls/transitions.ts';
import { asyncPolicy, uidOfCall, type CallHead, type CallId } from '../../core/model/call.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { BatonError } from '../../lib/errors.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import { holdsWithin } from '../../lib/waiting.ts';
import type { Clock } from '../../ports/system.ts';
import { callFilter, decodeCallHead } from '../../wire/call-codec.ts';
import type { Replica } from '../replica.ts';
import type { CallIndex } from './call-index.ts';
import { cancelAll, purge, type Clearing } from './clearing.ts';
import { LeaderCalls } from './leader-calls.ts';
import { listCalls } from './listing.ts';
import { inParallel } from '../../lib/pool.ts';
import { FEW_RECORDS } from './retention.ts';

/**
 * How long an operation waits for the leader's index, and for the cancellations after a deletion. It is
 * shorter than the timeout of an API call.
 */
const WAIT_MS = 4_000;
const ROOM_POLL_MS = 50;
const RETRY_BATCH = 500;
const RETRIES_AT_ONCE = 16;

export class CallOperations implements CallsBackend {
  readonly #replica: Replica;
  readonly #clock: Clock;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  get #calls(): LeaderCalls {
    return this.#replica.leading().service(LeaderCalls);
  }

  status(waitMs?: number): Promise<QueueView> {
    return this.#calls.status(waitMs);
  }

  backlog(uid: FunctionUid): ReturnType<CallsBackend['backlog']> {
    const scheduler = this.#calls.index?.scheduler;
    const figures = scheduler?.queues.get(uid)?.figures(this.#clock.wall());
    const paused = scheduler?.isPaused(uid) ?? false;
    return figures === undefined && !paused
      ? undefined
      : { paused, waiting: 0, running: 0, oldestAgeMs: 0, ...figures };
  }

  backlogs(): ReturnType<CallsBackend['backlogs']> {
    const scheduler = this.#calls.index?.scheduler;
    if (scheduler === undefined) return [];
    const nowMs = this.#clock.wall();
    return Array.from(scheduler.queues.values(), (queue) => ({
      name: queue.name,
      paused: scheduler.isPaused(queue.uid),
      ...queue.figures(nowMs),
    }));
  }

  usage(): ReturnType<CallsBackend['usage']> {
    const { index } = this.#calls;
    if (index === undefined) return { rows: [], isComplete: false };
    const { usage, counts } = index.scheduler;
    const full = new Set(counts.full);
    usage.expire(this.#clock.wall());
    const rows = [...usage.functions].flatMap((uid) => {
      const name = this.#functionOf(uid)?.name;
      return name === undefined ? [] : [{ name, isFull: full.has(uid), ...usage.of(uid) }];
    });
    return { rows, isComplete: index.retention.isComplete };
  }

  async list(query: CallQuery): ReturnType<CallsBackend['list']> {
    const calls = this.#calls;
    const index = await calls.current(WAIT_MS);
    const exists = (uid: FunctionUid): boolean => this.#functionOf(uid) !== undefined;
    return listCalls({ index, exists, records: calls.records, nowMs: this.#clock.wall() }, query);
  }

  async read(id: CallId): Promise<StoredCall | undefined> {
    const call = await this.#calls.records.find(id, this.#patience());
    return call === undefined || isExpired(call.head, this.#clock.wall()) ? undefined : call;
  }

  async cancel(known: CallHead, why: string): Promise<CallHead> {
    const policy = asyncPolicy(this.#functionOf(uidOfCall(known.id))?.settings?.async);
    const head = await this.#calls.records.cancel(known, why, policy, this.#patience());
    if (head?.seq === 0) this.#calls.index?.removed([known]);
    if (head?.state === 'cancelled') return head;
    throw new BatonError('conflict', `call ${known.id} has already ${head?.state ?? 'ended'}`, {
      hint: 'only a waiting or running call can be cancelled',
    });
  }

  cancelAll(fn: FunctionRecord, until: number): ReturnType<CallsBackend['cancelAll']> {
    return cancelAll(this.#clearing(fn), until);
  }

  purge(fn: FunctionRecord, scope: PurgeScope): Promise<Purged> {
    return purge(this.#clearing(fn), scope);
  }

  async retry(id: CallId): Promise<CallHead> {
    const fn = this.#functionOf(uidOfCall(id));
    if (fn === undefined)
      throw new BatonError('not-found', `the function of call ${id} was deleted`, {
        hint: 'make a new call',
      });
    this.#demandRoom(fn, await this.#calls.current(WAIT_MS), 0);
    const head = await this.#retry(id);
    if (typeof head === 'string')
      throw new BatonError('conflict', `call ${id} is not a dead letter: its state is ${head}`, {
        hint: 'list dead letters with baton calls --failed',
      });
    await this.#calls.records.removeLeftovers(head, this.#patience());
    return head;
  }

  /**
   * Retries one batch of a function's dead letters, up to the sequence number `given`, where 0 means now.
   * Those whose message was too large (`isTooLarge`) are skipped. Pass the result's `until` as `given` for
   * the next batch. It is 0 after the last one.
   */
  async retryFailed(fn: FunctionRecord, given: number): Promise<{ retried: number; until: number }> {
    const calls = this.#calls;
    const index = await calls.current(WAIT_MS);
    // Calls that fail again during the retry are left alone.
    const until = given > 0 ? given : index.follower.seq;
    const batch: CallHead[] = [];
    let tooLarge = 0;
    await calls.records.scan(callFilter('failed', fn.uid), 0, (record) => {
      if (record.seq > until) return 'stop';
      const head = decodeCallHead(record);
      if (isTooLarge(head)) tooLarge++;
      else batch.push(head);
      return batch.length > RETRY_BATCH ? 'stop' : undefined;
    });
    if (batch.length === 0) return { retried: 0, until: 0 };
    const fitting = batch.slice(0, Math.min(RETRY_BATCH, await this.#fitting(fn, index, batch)));
    const { count, seen } = await this.#retryBatch(fn, fitting, tooLarge === 0);
    return { retried: count, until: seen < batch.length ? until : 0 };
  }

  /**
   * Retries dead letters until `WAIT_MS` is over. A retry writes a new record, and the old one must be
   * removed, which costs the store as much again. So if possible, one purge removes all old records at the
   * end. That needs room for both records of each call meanwhile. An old record that stays after a failure is
   * removed at its call's end, or by the next batch.
   * @param areOldest whether the function has no other dead letter up to the last of these, which a purge
   * would remove too
   */
  async #retryBatch(
    fn: FunctionRecord,
    heads: readonly CallHead[],
    areOldest: boolean,
  ): Promise<{ count: number; seen: number }> {
    const { records } = this.#calls;
    const info = await records.info(this.#patience());
    const bytes = heads.reduce((sum, { storedBytes = 0 }) => sum + storedBytes, info.bytes);
    const purges = areOldest && heads.length > FEW_RECORDS && !isFull({ ...info, bytes });
    const endMs = this.#clock.now() + WAIT_MS;
    const left = new Set(heads);
    let count = 0;
    try {
      await inParallel(heads, RETRIES_AT_ONCE, async (head) => {
        if (this.#clock.now() > endMs) return;
        if (typeof (await this.#retry(head.id)) !== 'string') count++;
        if (!purges) await records.retrying(() => records.store.remove(head.seq), this.#patience());
        left.delete(head);
      });
    } finally {
      const [first] = left;
      const lastSeq = heads.findLast(({ seq }) => seq < (first?.seq ?? Infinity))?.seq;
      if (purges && lastSeq !== undefined)
        await records.retrying(
          () => records.store.purge(callFilter('failed', fn.uid), lastSeq),
          this.#patience(),
        );
    }
    return { count, seen: heads.length - left.size };
  }

  async setPaused(uid: FunctionUid, isPaused: boolean): Promise<void> {
    const calls = this.#calls;
    const { follower } = await calls.current(WAIT_MS);
    if (!(await follower.setPaused(uid, isPaused)))
      throw new BatonError('unavailable', 'the queue did not store the change', {
        hint: 'try again, and check baton status',
      });
    await calls.current(WAIT_MS);
  }

  /** Waits for the calls of a deleted function to be cancelled, and returns their number if it is known. */
  async cancelledOf(uid: FunctionUid): Promise<number | undefined> {
    const calls = this.#replica.leadership?.service(LeaderCalls);
    if (calls === undefined || calls.health instanceof Error) return undefined;
    const index = await calls.current(WAIT_MS).catch(() => undefined);
    if (index === undefined) return undefined;
    await this.#replica.until(WAIT_MS, () => !index.scheduler.queues.has(uid));
    return index.takeOrphanCount(uid);
  }

  /**
   * Returns how many of these dead letters fit the function's share of the queue. It first waits a little for
   * the calls of the previous batch to end.
   */
  async #fitting(fn: FunctionRecord, index: CallIndex, heads: readonly CallHead[]): Promise<number> {
    const count = (): number => {
      const room = roomOf(this.#calls.occupancyOf(fn.uid, index));
      let bytes = 0;
      const over = heads.findIndex((head) => (bytes += head.bytes) > room.bytes);
      return Math.min(room.calls, over === -1 ? heads.length : over);
    };
    await holdsWithin(this.#clock, () => count() > 0, { everyMs: ROOM_POLL_MS, timeoutMs: WAIT_MS });
    this.#demandRoom(fn, index, heads[0]?.bytes ?? 0);
    return count();
  }

  /**
   * Checks the limits of the backlog. A retry replaces a record with a smaller one, so a full stream does not
   * refuse it.
   */
  #demandRoom({ uid, name }: FunctionRecord, index: CallIndex, bytes: number): void {
    const refusal = refusalOf(name, this.#calls.occupancyOf(uid, index), bytes);
    if (refusal !== undefined) throw new BatonError('no-capacity', refusal);
  }

  #clearing(fn: FunctionRecord): Clearing {
    const calls = this.#calls;
    return { fn, records: calls.records, clock: this.#clock, current: () => calls.current(WAIT_MS) };
  }

  /**
   * Makes a dead letter open again, and leaves the removal of its old record to the caller. It returns the
   * new record, or the state of a call that is no dead letter.
   */
  async #retry(id: CallId): Promise<CallHead | string> {
    const { records, index } = this.#calls;
    const isPatient = this.#patience();
    const call = await this.read(id);
    if (call?.head.state !== 'failed') return call?.head.state ?? 'expired';
    if (isTooLarge(call.head))
      throw new BatonError('conflict', `call ${id} cannot be retried: ${call.head.error}`, {
        hint: 'read the message with nats stream get STREAM NUMBER, and publish a smaller one',
      });
    // The retry waits until the call is settled (settlement.ts), because the call to `onFailure` is made from
    // this record.
    if (!(await this.#replica.until(WAIT_MS, () => index?.settlement.isUnsettled(call.head) !== true)))
      throw new BatonError('unavailable', `the outcome of call ${id} is not stored yet`, {
        hint: 'try again',
      });
    const written = await records.write(
      retried(call.head, this.#clock.wall()),
      { request: call.content.request },
      isPatient,
    );
    if (written.kind === 'full') throw new BatonError('no-capacity', STORE_FULL);
    if (written.kind === 'conflict') return written.current?.head.state ?? 'expired';
    return written.head;
  }

  #functionOf(uid: FunctionUid): FunctionRecord | undefined {
    return this.#replica.driver().state.byUid(uid);
  }

  #patience(): () => boolean {
    return this.#calls.records.patience(WAIT_MS);
  }
}
