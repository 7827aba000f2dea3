/**
 * Reads the store of asynchronous calls for the leader's index (call-index.ts): first the records that are
 * there, and then each new one. It also stores which functions have their calls paused.
 *
 * A call that waits or runs has an open record. Its end is a separate record, and the call is settled once
 * its outcome is passed on and the open record is removed (settlement.ts). The first read takes only the open
 * records, so it could mistake an ended but unsettled call for an open one. The store therefore has a
 * watermark, a sequence number up to which all ended calls are settled, and all records after it are read
 * too.
 */
import type { CallRecords } from '../../calls/records.ts';
import type { CallHead } from '../../core/model/call.ts';
import { functionUid, type FunctionUid } from '../../lib/ids.ts';
import type { RecordHead, StoreInfo } from '../../ports/call-store.ts';
import { callFilter, decodeCallHead } from '../../wire/call-codec.ts';

const WATERMARK = 'settled.seq';
/**
 * The watermark is saved after this many records, and at each periodic check of the store. The next leader
 * reads all records after the watermark before it runs a call, so the checks alone are too rare for a busy
 * queue.
 */
const WATERMARK_RECORDS = 500;
const NO_BODY: Uint8Array = new Uint8Array(0);
/** The lifetime of the record of a resume, which only has to reach the follower. */
const RESUMED_TTL_SECONDS = 600;

const pauseKey = (uid: FunctionUid): string => `pause.${uid.toString(36)}.state`;

export interface FollowerHooks {
  onCall(head: CallHead): void;
  onPause(uid: FunctionUid, isPaused: boolean): void;
  /** Called after each record, once the index is complete. */
  onProgress(): void;
  /** Runs the work on one record, and drops a malformed one. */
  guard(work: () => void): void;
}

export class StoreFollower {
  /** The sequence number up to which all records were passed on. */
  seq = 0;
  isCaughtUp = false;
  /** The reason why {@link follow} last rejected. It is cleared once records arrive again. */
  failure: Error | undefined;
  readonly #records: CallRecords;
  readonly #hooks: FollowerHooks;
  #hasScanned = false;
  #following: { stop(): void } | undefined;
  #isStopped = false;
  #watermark = 0;
  #lastCallSeq = 0;
  #lastSaveSeq = 0;

  constructor(records: CallRecords, hooks: FollowerHooks) {
    this.#records = records;
    this.#hooks = hooks;
  }

  stop(): void {
    this.#isStopped = true;
    this.#following?.stop();
  }

  /**
   * Follows the store, and never resolves. After it has rejected, another call continues where this one
   * ended.
   */
  async follow({ lastSeq }: StoreInfo): Promise<never> {
    const { store } = this.#records;
    if (!this.#hasScanned) {
      // The watermark is read first, because a previous leader may still be settling calls that the scan
      // finds open.
      const stored = await store.read(WATERMARK);
      // A watermark beyond its own record is ignored. It was saved after the stream had been reset to older
      // contents.
      this.#watermark = stored !== undefined && Number(stored.meta) < stored.seq ? Number(stored.meta) : 0;
      await Promise.all(
        ['pause.>', callFilter('waiting')].map((filter) =>
          this.#records.scan(filter, 0, (record) => this.#pass(record)),
        ),
      );
      this.seq = this.#watermark;
      this.#hasScanned = true;
    }
    return new Promise((_, reject) => {
      if (this.#isStopped) return;
      this.#following = store.follow('>', this.seq, {
        onRecord: (record) => {
          this.#pass(record);
          this.seq = Math.max(this.seq, record.seq);
          if (this.isCaughtUp) this.#hooks.onProgress();
        },
        onCaughtUp: () => {
          this.isCaughtUp = true;
          this.failure = undefined;
          this.seq = Math.max(this.seq, lastSeq);
          this.#hooks.onProgress();
        },
        onError: reject,
      });
    });
  }

  get isWatermarkDue(): boolean {
    return this.seq - this.#lastSaveSeq >= WATERMARK_RECORDS;
  }

  /**
   * Stores the watermark if the follower has caught up, a call has changed since the last watermark, and the
   * new one is higher.
   * @param unsettledSeq the first record of an ended call that is not settled yet
   */
  async saveWatermark(unsettledSeq: number): Promise<void> {
    this.#lastSaveSeq = this.seq;
    const seq = Math.min(this.seq, unsettledSeq - 1);
    if (!this.isCaughtUp || this.#lastCallSeq <= this.#watermark || seq <= this.#watermark) return;
    if (await this.#put(WATERMARK, `${seq}`)) this.#watermark = seq;
  }

  /**
   * Stores whether a function is paused. It returns false if another write came first, or the store is full.
   */
  setPaused(uid: FunctionUid, isPaused: boolean): Promise<boolean> {
    return this.#put(
      pauseKey(uid),
      isPaused ? 'paused' : 'resumed',
      isPaused ? undefined : RESUMED_TTL_SECONDS,
    );
  }

  async #put(key: string, meta: string, ttlSeconds?: number): Promise<boolean> {
    const { store } = this.#records;
    const expectedSeq = (await store.read(key))?.seq ?? 0;
    return (await store.write({ key, meta, expectedSeq, ttlSeconds, body: NO_BODY })).kind === 'written';
  }

  #pass(record: RecordHead): void {
    if (this.#isStopped) return;
    const { key, meta, seq } = record;
    this.failure = undefined;
    if (key.startsWith('pause.'))
      this.#hooks.onPause(functionUid(parseInt(key.split('.')[1] ?? '', 36)), meta === 'paused');
    if (!key.startsWith('call.')) return;
    this.#lastCallSeq = Math.max(this.#lastCallSeq, seq);
    this.#hooks.guard(() => this.#hooks.onCall(decodeCallHead(record)));
  }
}
