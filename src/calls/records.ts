/**
 * Reads and writes the records of asynchronous calls, for data planes and the leader.
 *
 *   QR1  every write is a compare-and-set against the call's current record, so of two racing transitions one
 *        wins;
 *   QR2  a write whose outcome is unknown is repeated. Its writer recognizes its own record by a nonce;
 *   QR3  an ended call stays in the store for `storedForMs` unless it is evicted or purged, so that a
 *        repeated submit with its id finds it.
 */
import { createHmac } from 'node:crypto';
import { cancelled, storedForMs } from '../core/calls/transitions.ts';
import { isOpen } from '../core/model/call.ts';
import type { AsyncPolicy, CallContent, CallHead, CallId, CallRef, CallState } from '../core/model/call.ts';
import { traceHeadersOf } from '../core/requests/trace-context.ts';
import { BatonError, isBatonError } from '../lib/errors.ts';
import type { FunctionUid } from '../lib/ids.ts';
import { isBusy, isUnsent } from '../lib/unsent.ts';
import { sleep } from '../lib/waiting.ts';
import type { CallStore, FollowedHead, StoredRecord, StoreInfo } from '../ports/call-store.ts';
import type { Clock, Random } from '../ports/system.ts';
import {
  callKey,
  decodeCallContent,
  decodeCallHead,
  encodeCallContent,
  encodeCallMeta,
  isEndKey,
} from '../wire/call-codec.ts';
import { Barrier } from './barrier.ts';
import { OwnRecords } from './own-records.ts';

/** JetStream needs up to 8 s to elect a leader for a stream. */
const PATIENCE_MS = 12_000;
/**
 * While the store works off other records. With the patience after it, this ends before the 60 s at which
 * proxies give up.
 */
const BUSY_PATIENCE_MS = 40_000;
const FIRST_PAUSE_MS = 10;
const MAX_PAUSE_MS = 500;
const INFO_AGE_MS = 1_000;
/**
 * Shares of the store's size. New calls are refused first, then results are dropped, so that accepted calls
 * can still start and end.
 */
const FULL = 0.75;
const NO_RESULTS = 0.9;

export interface StoredCall {
  readonly head: CallHead;
  readonly content: CallContent;
}

export type Written =
  | { readonly kind: 'written'; readonly head: CallHead }
  /** Another record is the current one, or none is. */
  | { readonly kind: 'conflict'; readonly current: StoredCall | undefined }
  | { readonly kind: 'full' };

/** Whether to try again after a failure of the store. */
export type Patience = (failure?: unknown) => boolean;

export const STORE_FULL =
  'the stream of the queue is full; retry later, free space with baton calls purge NAME, or raise queue.maxMiB';

export const isFull = ({ bytes, maxBytes }: StoreInfo): boolean => bytes >= maxBytes * FULL;

export function noStore(): BatonError {
  return new BatonError(
    'unsupported',
    'asynchronous calls need a JetStream account, and none is configured',
    {
      hint: 'run baton up again, or see docs/operate/other-installations.md#nats',
    },
  );
}

export class CallRecords {
  readonly store: CallStore;
  /** Of the last {@link refresh}; undefined: it succeeded. */
  failure: unknown;
  readonly #barrier: Barrier;
  readonly #own = new OwnRecords();
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #idPrefix: string;
  #ids = 0;
  #info: StoreInfo | undefined;
  #infoMs = 0;
  #asking: Promise<StoreInfo> | undefined;
  /** Since the last `info`. */
  #writtenBytes = 0;
  #isStopped = false;

  constructor(store: CallStore, clock: Clock, random: Random) {
    this.store = store;
    this.#clock = clock;
    this.#random = random;
    this.#barrier = new Barrier(store, clock, random);
    this.#idPrefix = [clock.wall(), random.uint32(), random.uint32(), random.uint32()].join();
  }

  /** The size of the store when it last responded. */
  get maxBytes(): number {
    return this.#info?.maxBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Ends all retries. */
  stop(): void {
    this.#isStopped = true;
  }

  /** For a caller that waits. Without `forMs`, the wait for a turn at a busy store has a limit of its own. */
  patience(forMs?: number): Patience {
    const beganMs = this.#clock.now();
    let endMs = beganMs + (forMs ?? PATIENCE_MS);
    return (failure) => {
      const nowMs = this.#clock.now();
      if (forMs !== undefined || !isBusy(failure)) return nowMs < endMs;
      endMs = nowMs + PATIENCE_MS;
      return nowMs < beganMs + BUSY_PATIENCE_MS;
    };
  }

  /** Repeats an operation while the store is unavailable. */
  async retrying<T>(operation: () => Promise<T>, isPatient: Patience): Promise<T> {
    for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
      try {
        return await operation();
      } catch (error) {
        if (!isBatonError(error, 'unavailable') || this.#isStopped || !isPatient(error)) throw error;
      }
      await sleep(this.#clock, pauseMs);
    }
  }

  /** Asks the store, once. */
  async refresh(): Promise<StoreInfo> {
    const writtenBytes = this.#writtenBytes;
    const info = await this.store.info().catch((error: unknown) => {
      this.failure = error;
      throw error;
    });
    this.failure = undefined;
    this.#info = info;
    this.#infoMs = this.#clock.now();
    this.#writtenBytes = Math.max(0, this.#writtenBytes - writtenBytes);
    return info;
  }

  /** The last result of {@link refresh}, however old. */
  get known(): StoreInfo | undefined {
    return this.#info;
  }

  /** The store's state as of about a second ago. */
  async info(isPatient: Patience): Promise<StoreInfo> {
    const known = this.#info;
    const ageMs = this.#clock.now() - this.#infoMs;
    // Own writes may have filled a twentieth of the store.
    const isOff = known === undefined || this.#writtenBytes * 20 > known.maxBytes;
    if (!isOff && ageMs < INFO_AGE_MS) return known;
    const ask = (): Promise<StoreInfo> =>
      (this.#asking ??= this.refresh().finally(() => (this.#asking = undefined)));
    if (isOff || ageMs > 2 * INFO_AGE_MS) return this.retrying(ask, isPatient);
    ask().catch(() => undefined);
    return known;
  }

  /** @param key the same parts give the same id; without them, the id is new */
  async idOf(uid: FunctionUid, key: readonly string[] | undefined, isPatient: Patience): Promise<CallId> {
    const { identity } = await this.info(isPatient);
    const text = key === undefined ? `${this.#idPrefix} ${this.#ids++}` : JSON.stringify([uid, ...key]);
    return `${uid.toString(36)}-${createHmac('sha256', identity).update(text).digest('hex').slice(0, 32)}`;
  }

  /** The current record, or with `state` the one in that state's slot. */
  async read(id: CallId, isPatient: Patience, state?: CallState): Promise<StoredCall | undefined> {
    if (this.#info === undefined) await this.info(isPatient);
    const record = await this.retrying(() => this.store.read(callKey(id, state)), isPatient);
    return record && callOf(record);
  }

  /**
   * Reads the call for a data plane that is to run it. If this process has written the assigned record, that
   * one is returned, although it may have been replaced: the next write then fails (QR1). That happens only
   * once, so a second assignment finds a call that is gone.
   */
  async readAssigned({ id, seq }: CallRef, isPatient: Patience): Promise<StoredCall | undefined> {
    const own = this.#own.get(id);
    if (own?.seq !== seq) return this.read(id, isPatient);
    this.#own.delete(id);
    return callOf(own);
  }

  /** Returns the end that follows the record `open`, if this process has just written it. */
  ownEnd(open: CallRef): StoredCall | undefined {
    const own = this.#own.get(open.id);
    return own !== undefined && own.seq > open.seq && isEndKey(own.key) ? callOf(own) : undefined;
  }

  /** Like {@link read}, but undefined only if the call is certainly not in the store. */
  async find(id: CallId, isPatient: Patience): Promise<StoredCall | undefined> {
    const stored = await this.read(id, isPatient);
    if (stored !== undefined || (await this.info(isPatient)).silentCopies === undefined) return stored;
    return this.readSince(await this.retrying(() => this.#barrier.pass(), isPatient), id, isPatient);
  }

  /**
   * Like {@link read}, but never from before the record `seq`. A follower may receive a record from one
   * server before the server that answers reads has applied it.
   */
  async readSince(
    seq: number,
    id: CallId,
    isPatient: Patience,
    state?: CallState,
  ): Promise<StoredCall | undefined> {
    const stored = await this.read(id, isPatient, state);
    if (stored !== undefined && stored.head.seq >= seq) return stored;
    await this.retrying(async () => {
      if ((await this.refresh()).lastSeq < seq)
        throw new BatonError('unavailable', 'the call store has not applied a record yet');
    }, isPatient);
    return this.read(id, isPatient, state);
  }

  /**
   * QR1, QR2.
   * @param head its `seq` names the record to replace
   * @throws BatonError; the outcome is unknown, unless `isUnsent` holds
   */
  async write(head: CallHead, content: CallContent, isPatient: Patience): Promise<Written> {
    const record = {
      key: callKey(head.id, head.state),
      meta: encodeCallMeta(head, this.#random.uint32()),
      body: encodeCallContent(content),
      expectedSeq: head.seq,
      ttlSeconds: isOpen(head) ? undefined : Math.ceil(storedForMs(head) / 1_000),
    };
    this.#writtenBytes += record.meta.length + record.body.length;
    let wasSent = false;
    const attempt = async (): Promise<Written> => {
      const result = await this.store.write(record).catch((error: unknown) => {
        wasSent ||= !isUnsent(error);
        throw error;
      });
      wasSent = true;
      if (result.kind === 'written') {
        const { seq } = result;
        this.#own.add(head.id, { key: record.key, seq, meta: record.meta, body: record.body });
        return { kind: 'written', head: { ...head, seq } };
      }
      const current = await this.store.read(callKey(head.id));
      if (current?.meta === record.meta) return { kind: 'written', head: { ...head, seq: current.seq } };
      if ((current?.seq ?? 0) !== head.seq) return { kind: 'conflict', current: current && callOf(current) };
      if (result.kind === 'full') return { kind: 'full' };
      throw new BatonError('unavailable', 'another write of this call is in flight');
    };
    try {
      return await this.retrying(attempt, isPatient);
    } catch (error) {
      throw wasSent && isUnsent(error) ? new BatonError('unavailable', error.message) : error;
    }
  }

  /**
   * Writes the record that follows an attempt. A store that is nearly full keeps no response body and no
   * output.
   */
  async writeOutcome(
    head: CallHead,
    { request, response, output }: CallContent,
    isPatient: Patience,
  ): Promise<Written> {
    if (isOpen(head)) return this.write(head, { request }, isPatient);
    const kept = head.state === 'failed' ? request : traceOnly(head, request);
    const { bytes, maxBytes } = await this.info(isPatient);
    const hasBody = response !== undefined && response.body.length > 0;
    const isReducible = hasBody || output !== undefined;
    if (!isReducible || bytes < maxBytes * NO_RESULTS) {
      const written = await this.write(head, { request: kept, response, output }, isPatient);
      if (!isReducible || written.kind !== 'full') return written;
    }
    if (!hasBody) return this.write(head, { request: kept, response }, isPatient);
    const empty = { ...response, body: new Uint8Array(0) };
    return this.write({ ...head, isTruncated: true }, { request: kept, response: empty }, isPatient);
  }

  /**
   * In a full store the open record is removed first. If the cancellation still does not fit, the call is
   * gone, and the result has `seq` 0.
   * @returns the call's last record, which has another state if it had already ended; undefined: there is no
   *   such call
   */
  async cancel(
    known: CallHead,
    why: string,
    policy: AsyncPolicy,
    isPatient: Patience,
  ): Promise<CallHead | undefined> {
    let head: CallHead | undefined = known;
    while (head !== undefined && isOpen(head)) {
      const end = cancelled(head, why, policy, this.#clock.wall());
      let written: Written = await this.write(end, {}, isPatient);
      if (written.kind === 'full') {
        await this.removeLeftovers(end, isPatient);
        written = await this.write({ ...end, seq: 0 }, {}, isPatient);
      }
      if (written.kind === 'full') return { ...end, seq: 0 };
      head = written.kind === 'written' ? written.head : written.current?.head;
    }
    return head;
  }

  async removeLeftovers({ leftovers }: CallHead, isPatient: Patience): Promise<void> {
    for (const seq of leftovers) await this.retrying(() => this.store.remove(seq), isPatient);
  }

  /** Passes the heads of the stored records after `afterSeq` to `onRecord`, until that returns `stop`. */
  scan(filter: string, afterSeq: number, onRecord: (record: FollowedHead) => 'stop' | void): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        following.stop();
        resolve();
      };
      const following = this.store.follow(filter, afterSeq, {
        onRecord: (record) => {
          try {
            if (onRecord(record) === 'stop') end();
          } catch (error) {
            reject(error);
            following.stop();
          }
        },
        onCaughtUp: end,
        onError: reject,
      });
    });
  }
}

function callOf(record: StoredRecord): StoredCall {
  return { head: decodeCallHead(record), content: decodeCallContent(record.body) };
}

/** The part of a request that a follow-up call needs to continue its trace. */
function traceOnly({ next }: CallHead, request: CallContent['request']): CallContent['request'] {
  const headers = next === '' ? [] : traceHeadersOf(request?.headers ?? []);
  return request === undefined || headers.length === 0
    ? undefined
    : { ...request, target: '/', headers, body: new Uint8Array(0) };
}
