/**
 * Limits the room that ended asynchronous calls take in the store, for call-index.ts. It counts the results
 * and dead letters of each function, and evicts the oldest ones when they exceed their limit. It also removes
 * those of deleted functions. A call is settled once its outcome is passed on and its open record is removed
 * (settlement.ts).
 *
 * A result is the record of a call that has succeeded, and a dead letter that of one that has failed for
 * good.
 *
 *   EV1  The record of an end is removed only after its call is settled. Otherwise the open record would be
 *        current again, and run.
 */
import type { CallRecords } from '../../calls/records.ts';
import { keptLimit, type Use } from '../../core/calls/shares.ts';
import { KEPT_KINDS, type Eviction, type KeptKind, type QueueUsage } from '../../core/calls/usage.ts';
import { isOpen, uidOfCall, type CallHead } from '../../core/model/call.ts';
import { explain } from '../../lib/errors.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import type { FollowedHead } from '../../ports/call-store.ts';
import type { Timer } from '../../ports/system.ts';
import { callFilter, decodeCallHead, isEndKey } from '../../wire/call-codec.ts';
import type { Leadership } from '../leader/leadership.ts';
import { inParallel } from '../../lib/pool.ts';

/**
 * The size of one step of a purge. A step ends with the record that reaches either amount, so it may exceed
 * `bytes`. NATS takes no write during a purge, so a large one has several steps.
 */
export const PURGE_STEP: Use = { calls: 10_000, bytes: 67_108_864 };
/** A purge searches all blocks in its range. For this few records, single removals cost less. */
export const FEW_RECORDS = 16;
const SWEEP_MS = 100;
const RETRY_MS = 1_000;
const EVICTIONS_AT_ONCE = 4;
/**
 * A sweep adds events only for the functions that use the most. A function gets one at most this often for
 * its results, and one for its dead letters.
 */
const EVENTS = { perSweep: 3, everyMs: 600_000 } as const;
/**
 * The pace at which a new leader counts the ended calls. It begins after its index is complete, and is slow,
 * because no call waits for it.
 */
const INVENTORY = { afterMs: 2_000, records: 4_000, pauseMs: 150 } as const;

const STATES = { results: 'succeeded', deadLetters: 'failed' } as const;
const NOUNS = { results: 'results', deadLetters: 'dead letters' } as const;

export interface RetentionOptions {
  readonly host: Leadership;
  readonly records: CallRecords;
  readonly usage: QueueUsage;
  /** Returns the sequence number up to which the function's ended calls are settled (EV1). */
  readonly settledSeq: (uid: FunctionUid) => number;
}

export class Retention {
  /** Whether the usage includes the calls that ended before this term. */
  isComplete = false;
  readonly #options: RetentionOptions;
  /**
   * The deleted functions, each with the last record to remove. Later cancellations stay for their callers.
   */
  readonly #orphans = new Map<FunctionUid, number>();
  readonly #reportedMs = new Map<string, number>();
  #sweep: Timer | undefined;
  #inventory: Timer | undefined;
  #isStopped = false;

  constructor(options: RetentionOptions) {
    this.#options = options;
  }

  /**
   * Starts to count the records up to `seq`. Call this once the index is complete, and pass later records to
   * {@link record}.
   */
  start(seq: number): void {
    if (this.#inventory !== undefined) return;
    this.#countAfter(INVENTORY.afterMs, 0, seq);
    this.#sweepIfDue(SWEEP_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#sweep?.cancel();
    this.#inventory?.cancel();
  }

  record(head: CallHead): void {
    const { usage, host } = this.#options;
    const uid = uidOfCall(head.id);
    usage.countKept(head);
    if (!isOpen(head) && head.state !== 'cancelled' && host.raft.state.byUid(uid) === undefined)
      this.deleted(uid, head.seq);
    this.#sweepIfDue(SWEEP_MS);
  }

  deleted(uid: FunctionUid, seq: number): void {
    if (this.#options.usage.keptOf(uid, 'results') === undefined) return;
    this.#orphans.set(uid, Math.max(seq, this.#orphans.get(uid) ?? 0));
    this.#sweepIfDue(SWEEP_MS);
  }

  /**
   * Removes the function's settled records up to `seq`, also those that are not counted yet, and returns
   * their number.
   */
  async remove(uid: FunctionUid, kind: KeptKind, seq: number): Promise<number> {
    const { records, usage, settledSeq } = this.#options;
    const untilSeq = Math.min(seq, settledSeq(uid));
    let count = 0;
    for (let lastSeq = 0; lastSeq < untilSeq && !this.#isStopped;) {
      const kept = usage.keptOf(uid, kind);
      const step = kept?.oldest(untilSeq, PURGE_STEP) ?? [];
      const isLast = step.length === (kept?.countUntil(untilSeq) ?? 0);
      lastSeq = isLast ? untilSeq : (step.at(-1) ?? untilSeq);
      count += await records.store.purge(callFilter(STATES[kind], uid), lastSeq);
      usage.removed(uid, kind, lastSeq);
    }
    return count;
  }

  get #limit(): Use {
    const { records, usage } = this.#options;
    return keptLimit(records.maxBytes, usage.open.bytes);
  }

  #sweepIfDue(afterMs: number): void {
    const { host, usage } = this.#options;
    if (this.#sweep !== undefined || this.#inventory === undefined || this.#isStopped) return;
    if (this.#orphans.size === 0 && !usage.isOver(this.#limit)) return;
    const again = (pauseMs: number): void => {
      this.#sweep = undefined;
      this.#sweepIfDue(pauseMs);
    };
    this.#sweep = host.ports.clock.after(afterMs, () => {
      this.#sweepOnce().then(
        () => again(SWEEP_MS),
        (error: unknown) => {
          host.ports.logger.debug({ error: explain(error) }, 'cannot remove ended calls; retrying');
          again(RETRY_MS);
        },
      );
    });
  }

  async #sweepOnce(): Promise<void> {
    const { host, usage } = this.#options;
    if (!host.raft.mayAct()) return;
    if (this.#orphans.size > 0) await this.#removeOrphans();
    if (!usage.isOver(this.#limit)) return;
    usage.expire(host.ports.clock.wall());
    await inParallel(usage.evictions(this.#limit).entries(), EVICTIONS_AT_ONCE, async ([rank, eviction]) => {
      const count = this.#isStopped ? 0 : await this.#evict(eviction);
      if (count > 0 && rank < EVENTS.perSweep) this.#report(eviction, count);
    });
  }

  async #removeOrphans(): Promise<void> {
    const { host, settledSeq } = this.#options;
    const orphans = [...this.#orphans];
    // A deposed leader does not know the functions that its successor has registered.
    await host.raft.readIndex();
    for (const [uid, seq] of orphans) {
      const isSettled = settledSeq(uid) >= seq;
      if (host.raft.state.byUid(uid) === undefined)
        for (const kind of KEPT_KINDS) await this.remove(uid, kind, seq);
      if (isSettled && this.#orphans.get(uid) === seq) this.#orphans.delete(uid);
    }
  }

  async #evict({ uid, kind, untilSeq }: Eviction): Promise<number> {
    const { records, usage, settledSeq } = this.#options;
    const lastSeq = Math.min(untilSeq, settledSeq(uid));
    const seqs = usage.keptOf(uid, kind)?.oldest(lastSeq, { calls: FEW_RECORDS + 1, bytes: Infinity }) ?? [];
    if (seqs.length > FEW_RECORDS) return this.remove(uid, kind, lastSeq);
    await Promise.all(seqs.map((seq) => records.store.remove(seq)));
    usage.removed(uid, kind, seqs.at(-1) ?? 0);
    return seqs.length;
  }

  #report({ uid, name, kind }: Eviction, count: number): void {
    const { host } = this.#options;
    const nowMs = host.ports.clock.now();
    for (const [key, atMs] of this.#reportedMs)
      if (nowMs - atMs >= EVENTS.everyMs) this.#reportedMs.delete(key);
    if (this.#isStopped || this.#reportedMs.has(`${uid} ${kind}`)) return;
    this.#reportedMs.set(`${uid} ${kind}`, nowMs);
    const message = `its ${NOUNS[kind]} exceed their share of the queue, so the oldest are deleted (${count} now); raise queue.maxMiB to keep more`;
    host.event('calls-evicted', name, message, name);
  }

  /** Schedules the next batch of the count of calls that ended before this term. */
  #countAfter(pauseMs: number, afterSeq: number, untilSeq: number): void {
    if (this.#isStopped) return;
    this.isComplete = afterSeq >= untilSeq;
    this.#inventory = this.#options.host.ports.clock.after(pauseMs, () => {
      if (!this.isComplete)
        this.#countBatch(afterSeq, untilSeq).catch(() => this.#countAfter(RETRY_MS, afterSeq, untilSeq));
    });
  }

  async #countBatch(afterSeq: number, untilSeq: number): Promise<void> {
    const { host, records } = this.#options;
    const { clock } = host.ports;
    const beganMs = clock.now();
    const batch: FollowedHead[] = [];
    await records.scan('>', afterSeq, (record) => {
      if (record.seq > untilSeq || this.#isStopped) return 'stop';
      return batch.push(record) === INVENTORY.records ? 'stop' : undefined;
    });
    const count = (record: FollowedHead): void => {
      if (isEndKey(record.key) && !this.#isStopped)
        host.drops.guard('call', 'the call store', () => this.record(decodeCallHead(record)));
    };
    host.forEach(batch, count, () => {
      const seq = batch[INVENTORY.records - 1]?.seq ?? untilSeq;
      // A leader that is short of CPU keeps half of its time for other work.
      this.#countAfter(Math.max(INVENTORY.pauseMs, clock.now() - beganMs), seq, untilSeq);
    });
  }
}
