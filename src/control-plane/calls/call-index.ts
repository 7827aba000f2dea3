/**
 * The leader's index of the open asynchronous calls: those that wait or run. Their records are in the store,
 * a NATS stream. This class connects the pure scheduler (core/calls/scheduler.ts) to the store and the bus:
 * follower.ts feeds it the records, and it sends the scheduler's orders to the data planes, which run the
 * calls. In a roll call, it asks each data plane which calls it has.
 *
 * Ended calls go on to settlement.ts, which passes their outcome on and removes their open record, and to
 * retention.ts, which limits their room. leader-calls.ts creates an index for each term, and a new one if the
 * stream is replaced.
 */
import type { CallRecords, Patience } from '../../calls/records.ts';
import { CallScheduler, type ScheduledFunction } from '../../core/calls/scheduler.ts';
import { isRestarting } from '../../core/hosts/restart.ts';
import {
  asyncPolicy,
  isOpen,
  uidOfCall,
  type AsyncPolicy,
  type CallHead,
  type CallId,
  type CallsReport,
} from '../../core/model/call.ts';
import { mainRevision, type FunctionRecord } from '../../core/model/function.ts';
import { dataPlanesOf } from '../../core/model/cluster/host.ts';
import { explain } from '../../lib/errors.ts';
import type { DataPlaneId, FunctionName, FunctionUid } from '../../lib/ids.ts';
import { encodeCallOrders } from '../../wire/call-codec.ts';
import { Alarm } from '../loop/alarm.ts';
import type { Leadership } from '../leader/leadership.ts';
import { StoreFollower } from './follower.ts';
import { inParallel } from '../../lib/pool.ts';
import { Retention } from './retention.ts';
import { Settlement } from './settlement.ts';

const ROLL_CALL_MS = 1_000;
/**
 * The number of roll calls after the last open call has ended. They carry the final counts, and abort calls
 * that still run. While a quota limits the queue, roll calls do not end.
 */
const LAST_ROUNDS = 3;
const RETRY_MS = 250;
const CANCELS_AT_ONCE = 64;
/** The callers of a deleted function can read for ten minutes that their calls were canceled. */
const ORPHAN_POLICY = asyncPolicy({ keepResultsMs: 600_000 });

export class CallIndex {
  /** The identity of the stream that this index follows. */
  readonly identity: string;
  readonly scheduler: CallScheduler;
  readonly follower: StoreFollower;
  readonly settlement: Settlement;
  readonly retention: Retention;
  readonly #host: Leadership;
  readonly #records: CallRecords;
  readonly #alarm: Alarm;
  readonly #cancelling = new Set<FunctionUid>();
  /** The numbers of cancelled calls of deleted functions, until the deletion's reply has reported them. */
  readonly #orphansEnded = new Map<FunctionUid, number>();
  readonly #onFirstCall: () => void;
  hasSeenCalls = false;
  #nextRollCallMs = 0;
  #roundsLeft = LAST_ROUNDS;
  #isFlushDue = false;
  #isStopped = false;

  constructor(host: Leadership, records: CallRecords, identity: string, onFirstCall: () => void) {
    const { clock, logger } = host.ports;
    this.identity = identity;
    this.#host = host;
    this.#records = records;
    this.#onFirstCall = onFirstCall;
    this.#alarm = new Alarm(clock, () => this.#flush());
    this.scheduler = new CallScheduler({
      maxTotal: host.config.maxBacklog,
      streamBytes: () => records.maxBytes,
      functionOf: (uid) => this.#scheduled(uid),
    });
    this.scheduler.quotas.set(host.raft.state.tables.quotas.list());
    const { usage } = this.scheduler;
    this.retention = new Retention({ host, records, usage, settledSeq: (uid) => this.settledSeq(uid) });
    this.follower = new StoreFollower(records, {
      onCall: (head) => this.#onCall(head),
      onPause: (uid, isPaused) => this.scheduler.setPaused(uid, isPaused),
      onProgress: () => {
        this.#flushSoon();
        // The next check of the store tries again, and reports a failure.
        if (this.follower.isWatermarkDue)
          this.follower.saveWatermark(this.settlement.firstUnsettledSeq).catch(() => undefined);
      },
      guard: (work) => host.drops.guard('call', 'the call store', work),
    });
    this.settlement = new Settlement({
      records,
      clock,
      logger,
      findFunction: (name) => this.#findFunction(name as FunctionName),
      onSkipped: ({ id, name, next }, why) =>
        host.event('call-skipped', id, `the outcome is not sent to ${next}: ${why}`, name),
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#alarm.stop();
    this.follower.stop();
    this.settlement.stop();
    this.retention.stop();
  }

  /** Call this when a function was changed or deleted. */
  changed(uid: FunctionUid, isDeleted: boolean): void {
    if (isDeleted && this.scheduler.isPaused(uid)) this.follower.setPaused(uid, false).catch(() => undefined);
    if (isDeleted) this.retention.deleted(uid, this.follower.seq);
    if (!this.scheduler.queues.has(uid)) return;
    this.scheduler.changed(uid);
    this.#flushSoon();
  }

  quotasChanged(): void {
    this.scheduler.quotas.set(this.#host.raft.state.tables.quotas.list());
    this.#nextRollCallMs = 0;
    this.greet();
  }

  /**
   * Starts a few roll calls, from which a data plane that has just started learns the cluster's backlog
   * limit.
   */
  greet(): void {
    this.#roundsLeft = LAST_ROUNDS;
    this.#flushSoon();
  }

  report(from: DataPlaneId, report: CallsReport): void {
    if (!this.follower.isCaughtUp) return;
    this.scheduler.report(from, report, this.#host.ports.clock.wall());
    for (const { id, isGone } of report.dropped) if (isGone) this.#check(id).catch(() => undefined);
    this.#flushSoon();
  }

  /** Returns the number of a deleted function's calls that are cancelled, or about to be. */
  takeOrphanCount(uid: FunctionUid): number {
    const ended = this.#orphansEnded.get(uid) ?? 0;
    this.#orphansEnded.delete(uid);
    return ended + (this.scheduler.queues.get(uid)?.byAge.size ?? 0);
  }

  /** Returns the sequence number up to which the function's ended calls are settled. */
  settledSeq(uid: FunctionUid): number {
    return Math.min(this.follower.seq, this.settlement.firstUnsettledSeqOf(uid) - 1);
  }

  /**
   * Call this after removing these records of open calls, because the follower reports no removals. Roll
   * calls abort the calls that run.
   */
  removed(heads: readonly CallHead[]): void {
    for (const { id, seq } of heads)
      if ((this.scheduler.head(id)?.seq ?? 0) <= seq) this.scheduler.forget(id);
    this.greet();
  }

  /** Cancels these calls. It starts no further cancellation once `isPatient` returns false. */
  async cancel(
    heads: readonly CallHead[],
    why: string,
    policy: AsyncPolicy,
    isPatient: Patience,
  ): Promise<{ readonly canceled: number; readonly seen: number }> {
    const count = { canceled: 0, seen: 0 };
    await inParallel(heads, CANCELS_AT_ONCE, async (head) => {
      if (!isPatient()) return;
      const last = await this.#records.cancel(head, why, policy, isPatient);
      if ((last?.seq ?? 0) < head.seq) this.removed([head]);
      if (last?.state === 'cancelled') count.canceled++;
      count.seen++;
    });
    return count;
  }

  #onCall(head: CallHead): void {
    const uid = uidOfCall(head.id);
    const known = this.scheduler.head(head.id);
    // An end is new if it follows the open record that the index has. While the index is still reading the
    // store, an end without an open record belongs to a call that is already settled. The exception is a call
    // that never had an open record, which shows by its empty `leftovers`.
    const isNew =
      known === undefined ? this.follower.isCaughtUp || head.leftovers.length === 0 : known.seq < head.seq;
    if (!isOpen(head) && isNew) this.settlement.add(head);
    if (head.state === 'cancelled' && isNew && this.#host.raft.state.byUid(uid) === undefined)
      this.#orphansEnded.set(uid, (this.#orphansEnded.get(uid) ?? 0) + 1);
    this.scheduler.record(head);
    // A record that was read directly has no size, and is counted when the follower delivers it.
    if (head.storedBytes !== undefined) this.retention.record(head);
    this.#roundsLeft = LAST_ROUNDS;
    if (this.hasSeenCalls) return;
    this.hasSeenCalls = true;
    this.#onFirstCall();
  }

  /**
   * Reads a call of which a data plane found no open record. Usually the follower is about to deliver its
   * end.
   */
  async #check(id: CallId): Promise<void> {
    const known = this.scheduler.head(id);
    if (known === undefined) return;
    const once = (): boolean => false;
    const stored = await this.#records.readSince(known.seq, id, once);
    const head = (stored ?? (await this.#records.find(id, once)))?.head;
    if (this.scheduler.head(id) !== known) return;
    if (head === undefined) this.scheduler.forget(id);
    else if (!isOpen(head)) this.#onCall(head);
    this.#flushSoon();
  }

  #scheduled(uid: FunctionUid): ScheduledFunction | undefined {
    const record = this.#host.raft.state.byUid(uid);
    if (record === undefined) return undefined;
    const { concurrency, maxBacklog } = asyncPolicy(record.settings?.async);
    const { id, spec } = mainRevision(record);
    return {
      name: record.name,
      concurrency,
      maxBacklog,
      isLimited: spec.routing.concurrency > 0,
      owner: this.#host.leader.ownerOf(id),
    };
  }

  async #findFunction(name: FunctionName): Promise<FunctionRecord | undefined> {
    const { raft } = this.#host;
    if (raft.state.get(name) === undefined) await raft.readIndex();
    return raft.state.get(name);
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#host.ports.clock.soon(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#isStopped || !this.follower.isCaughtUp) return;
    const { ports, raft, leader, subjects, config, fence } = this.#host;
    const { scheduler } = this;
    const nowMs = ports.clock.now();
    const wallMs = ports.clock.wall();
    if (!raft.mayAct() || !ports.bus.status().up || this.#host.awaitsClocks)
      return this.#alarm.set(nowMs + RETRY_MS);
    this.retention.start(this.follower.seq);
    // A data plane must know a quota before its first call.
    if (scheduler.quotas.limited.length > 0) this.#roundsLeft = LAST_ROUNDS;
    const isActive = scheduler.size > 0 || this.#roundsLeft > 0;
    if (isActive && nowMs >= this.#nextRollCallMs) {
      this.#nextRollCallMs = nowMs + ROLL_CALL_MS;
      this.#roundsLeft--;
      // The data planes of restarting hosts get no calls. A host's data plane may be back before its worker
      // restarts, and that would end the calls that have started in between.
      const restarting = new Set(
        raft.state.tables.hosts
          .list()
          .filter((host) => isRestarting(host, wallMs))
          .flatMap(dataPlanesOf),
      );
      scheduler.rollCall(
        leader.dataPlanes().flatMap(({ id, live }) => (live && !restarting.has(id) ? [id] : [])),
        (id) => leader.isDataPlaneLost(id),
      );
    }
    scheduler.followed(this.follower.seq);
    for (const [to, orders] of scheduler.takeOrders(wallMs))
      ports.bus.publish(subjects.calls(to, config.replica), encodeCallOrders({ fence, ...orders }));
    for (const uid of scheduler.takeOrphans()) void this.#cancelAll(uid);
    const dueMs = nowMs + scheduler.nextMs() - wallMs;
    if (isActive) this.#alarm.set(Math.min(this.#nextRollCallMs, dueMs));
  }

  /**
   * Cancels the calls of a deleted function, including those that a data plane accepted before it learnt of
   * the deletion.
   */
  async #cancelAll(uid: FunctionUid): Promise<void> {
    if (this.#cancelling.has(uid)) return;
    const { raft, ports } = this.#host;
    const isPatient = (): boolean => !this.#isStopped;
    this.#cancelling.add(uid);
    try {
      // A deposed leader does not know the functions that its successor has registered.
      await raft.readIndex();
      if (raft.state.byUid(uid) !== undefined) return;
      const heads = this.scheduler.queues.get(uid)?.byAge.items.map(({ head }) => head) ?? [];
      await this.cancel(heads, 'its function was deleted', ORPHAN_POLICY, isPatient);
    } catch (error) {
      if (isPatient())
        ports.logger.warn(
          { error: explain(error) },
          'cannot cancel the calls of a deleted function; retrying',
        );
    } finally {
      ports.clock.after(RETRY_MS, () => {
        this.#cancelling.delete(uid);
        this.changed(uid, false);
      });
    }
  }
}
