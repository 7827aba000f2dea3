/**
 * The leader's service for asynchronous calls during one term. Their records are in the store, a NATS stream,
 * to which data planes write the calls that they accept. This file checks the store periodically, and keeps
 * an index (call-index.ts) of the open calls, those that wait or run. The index assigns them to data planes.
 * This file also accepts the leader's own calls, which triggers such as schedules make, and reports the
 * queue's state.
 */
import type { QueueView } from '../../api/server/calls-backend.ts';
import { CallRecords, isFull, noStore, STORE_FULL, type Written } from '../../calls/records.ts';
import type { QueueFigures } from '../../core/calls/queue.ts';
import { plus, refusalOf, type Occupancy } from '../../core/calls/shares.ts';
import { submitted } from '../../core/calls/transitions.ts';
import { recordBytesOf, Uncounted } from '../../core/calls/uncounted.ts';
import { ownHeaders } from '../../core/model/call.ts';
import type { CallHeaders, CallId, CallsReport } from '../../core/model/call.ts';
import type { Applied } from '../../core/metadata/metadata-state.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import type { DataPlaneId, FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { Obstacle, until, within, type Attempt } from '../../lib/waiting.ts';
import type { StoreInfo } from '../../ports/call-store.ts';
import type { Timer } from '../../ports/system.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';
import { AttemptOutputs } from './attempt-output.ts';
import { CallIndex } from './call-index.ts';
import { queueState, StoreNote } from './store-status.ts';
import { StoreWatch } from './store-watch.ts';

/** The delay of the first check, so that the first cold starts of a term go first. */
const START_MS = 200;
const CHECK_MS = 5_000;
const RETRY_MS = 500;
const POLL_MS = 5;
/** How long the status waits for a new check. After that, it uses the last one. */
const STATUS_MS = 500;
/**
 * How long `current` waits for the store's last record. That may have been removed, and is then never
 * delivered.
 */
const CATCH_UP_MS = 1_000;

/**
 * A call that the leader makes, for a schedule or a message from a stream. Access rules do not apply to it.
 */
export interface OwnCall {
  /**
   * The parts of the call's id. The same parts give the same call under any leader, and the first names the
   * kind of trigger. Without a key, the call is always new.
   */
  readonly key: readonly string[] | undefined;
  /**
   * Called when the backlog is at a limit, unless the store is full. If it returns true, the call is accepted
   * all the same.
   */
  readonly isReserved?: () => Promise<boolean>;
  readonly method: string;
  readonly target: string;
  /** A text that is stored with the call, in place of the hash of a request. */
  readonly fingerprint?: string;
  /** The headers as the function receives them, in lower case. Those of `ownHeaders` are added. */
  readonly headers: CallHeaders;
  readonly body: Uint8Array;
}

export interface CallFigures {
  /** The figures of the functions that have open calls. */
  readonly functions: readonly (readonly [name: string, figures: QueueFigures])[];
  /** The functions whose new calls are refused. */
  readonly full: readonly string[];
  /**
   * The share of the store that is in use, or undefined if its last check has failed or there was none yet.
   */
  readonly fill: number | undefined;
}

const asError = (error: unknown): Error => (error instanceof Error ? error : new Error(String(error)));

export class LeaderCalls implements LeaderService {
  readonly #host: Leadership;
  readonly #records: CallRecords | undefined;
  readonly #note: StoreNote;
  readonly #outputs: AttemptOutputs;
  readonly #watch: StoreWatch | undefined;
  #index: CallIndex | undefined;
  #following: CallIndex | undefined;
  /** The leader's own calls that are admitted, but not in the index yet. */
  #uncounted = new Uncounted();
  /** The result of the last check of the store. */
  #health: StoreInfo | Error | undefined;
  #timer: Timer | undefined;

  constructor(host: Leadership) {
    const { callStore, clock, random } = host.ports;
    this.#host = host;
    this.#note = new StoreNote(host);
    this.#outputs = new AttemptOutputs(host);
    this.#records = callStore && new CallRecords(callStore, clock, random.fork(`calls ${host.fence.term}`));
    this.#watch =
      this.#records &&
      new StoreWatch(host, this.#records, {
        position: () => this.#index && { identity: this.#index.identity, seq: this.#index.follower.seq },
        rebuild: () => {
          this.#index?.stop();
          this.#index = undefined;
          this.#checkAfter(0);
        },
      });
  }

  start(): void {
    if (this.#records !== undefined) this.#checkAfter(START_MS);
    this.#watch?.start();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#watch?.stop();
    this.#index?.stop();
    this.#records?.stop();
  }

  applied({ change, quotaChange }: Applied): void {
    if (quotaChange !== undefined) this.#index?.quotasChanged();
    if (change !== undefined) this.#index?.changed(change.uid, change.record === undefined);
  }

  report(from: DataPlaneId, report: CallsReport): void {
    const { wantedOutput } = report;
    if (wantedOutput === undefined) return this.#index?.report(from, report);
    this.#outputs.answer(from, wantedOutput).catch((error: unknown) => {
      this.#host.ports.logger.debug({ error: explain(error) }, 'cannot read the output of an attempt');
    });
  }

  /**
   * The access to the store's records.
   * @throws BatonError `unsupported` if the replica has no store
   */
  get records(): CallRecords {
    if (this.#records === undefined) throw noStore();
    return this.#records;
  }

  /**
   * The index, which is undefined until it has read the store, as at the start of a term or during a rebuild.
   */
  get index(): CallIndex | undefined {
    return this.#index?.follower.isCaughtUp === true ? this.#index : undefined;
  }

  /** The result of the last check of the store, which is undefined before the first. */
  get health(): StoreInfo | Error | undefined {
    return this.#records === undefined ? noStore() : this.#health;
  }

  /**
   * Returns the index, once it has every call that was accepted before. An index that has read the store once
   * is returned after `CATCH_UP_MS` even if it lacks the last records.
   * @throws BatonError `unsupported`, `unavailable` or `not-leader`
   */
  async current(timeoutMs: number): Promise<CallIndex> {
    const { clock } = this.#host.ports;
    const endMs = clock.now() + timeoutMs;
    const { records } = this;
    const { lastSeq, identity } = await records.retrying(
      () => records.refresh(),
      () => clock.now() < endMs,
    );
    const lateMs = clock.now() + CATCH_UP_MS;
    const late = new Obstacle(
      '',
      () =>
        new BatonError('unavailable', 'the leader is still reading the queued calls', { hint: 'try again' }),
    );
    const attempt = (): Attempt<CallIndex> => {
      const { index } = this;
      if (this.#host.isOver) throw new BatonError('not-leader', 'this replica lost leadership');
      return index?.identity === identity && (index.follower.seq >= lastSeq || clock.now() >= lateMs)
        ? index
        : late;
    };
    return until(clock, attempt, { everyMs: POLL_MS, timeoutMs: endMs - clock.now() });
  }

  // ---- for triggers ---------------------------------------------------------------------------------------

  /** Returns the id that {@link submit} gives a call with this key. */
  idOf(uid: FunctionUid, key: readonly string[]): Promise<CallId> {
    return this.records.idOf(uid, key, this.records.patience());
  }

  /**
   * Enqueues a call, and resolves once it is durable. A key is remembered while its call is open, and for at
   * least ten minutes after the end, unless its record is evicted or purged.
   * @throws BatonError `no-capacity` (a backlog or the store is full), `too-large`, `unsupported`, or
   * `unavailable` (repeat with the same key)
   */
  async submit(fn: FunctionRecord, call: OwnCall): Promise<{ readonly id: CallId; readonly isNew: boolean }> {
    const { records } = this;
    const { uid, name } = fn;
    const { key, method, target, body, fingerprint } = call;
    if (body.length > limits.callBodyBytes)
      throw new BatonError(
        'too-large',
        `the body of an asynchronous call is limited to ${limits.callBodyBytes} bytes`,
      );
    const isPatient = records.patience();
    const id = await records.idOf(uid, key, isPatient);
    const info = await records.info(isPatient);
    const bytes = recordBytesOf(call);
    // There must be no `await` between this check and `admit`, so that concurrent submits count each other.
    const occupancy = this.occupancyOf(uid, this.index ?? (await this.current(CHECK_MS)));
    const refusal = refusalOf(name, occupancy, bytes) ?? (isFull(info) ? STORE_FULL : undefined);
    if (refusal !== undefined) {
      if (key !== undefined && (await records.read(id, isPatient)) !== undefined) return { id, isNew: false };
      if (isFull(info) || (await call.isReserved?.()) !== true) throw new BatonError('no-capacity', refusal);
    }
    const nowMs = this.#host.ports.clock.wall();
    const request = {
      address: name,
      method,
      target,
      headers: [...ownHeaders(name), ...call.headers],
      body,
    };
    const head = submitted({ id, name, dueMs: nowMs, bytes: body.length, fingerprint }, nowMs);
    const uncounted = this.#uncounted;
    let written: Written | undefined;
    const admitted = uncounted.admit(fn, bytes);
    try {
      written = await records.write(head, { request }, isPatient);
    } finally {
      if (written?.kind === 'written') admitted.seq = written.head.seq;
      else uncounted.release(admitted);
    }
    if (written.kind === 'full') throw new BatonError('no-capacity', STORE_FULL);
    return { id, isNew: written.kind === 'written' };
  }

  /** Returns how full the backlogs are, including the leader's own calls that the index does not have yet. */
  occupancyOf(uid: FunctionUid, { scheduler, follower }: CallIndex): Occupancy {
    const indexed = scheduler.occupancyOf(uid);
    const uncounted = this.#uncounted;
    uncounted.counted(follower.seq);
    return {
      ...indexed,
      own: plus(indexed.own, uncounted.of(uid)),
      total: plus(indexed.total, uncounted.total),
      quotas: indexed.quotas?.map((quota) => uncounted.addedTo(quota)),
    };
  }

  // ---- the store ------------------------------------------------------------------------------------------

  async status(waitMs: number = STATUS_MS): Promise<QueueView> {
    const { clock } = this.#host.ports;
    if (this.#records !== undefined && this.#note.note !== undefined)
      await within(
        clock,
        waitMs,
        this.#check().catch((error: unknown) => this.#failed(error)),
      );
    const { health, index } = this;
    const { bytes = 0, maxBytes = 0 } = health instanceof Error ? {} : (health ?? {});
    const isUnserved = index?.scheduler.isUnserved ?? false;
    return {
      ...queueState({
        // A stream that responds but cannot be followed counts as failed, because it accepts calls and none
        // of them runs.
        health: health instanceof Error ? health : (this.#index?.follower.failure ?? health),
        findings: this.#watch?.findings,
        isUnserved,
        note: this.#note.note,
        nowMs: clock.wall(),
      }),
      backlog: index?.scheduler.size ?? 0,
      fullBacklogs: index?.scheduler.counts.full.length ?? 0,
      fullFunctions: this.#fullFunctions(),
      bytes,
      maxBytes: Number.isFinite(maxBytes) ? maxBytes : 0,
    };
  }

  #fullFunctions(): string[] {
    const scheduler = this.index?.scheduler;
    return (scheduler?.counts.full ?? []).flatMap((uid) => scheduler?.queues.get(uid)?.name ?? []).sort();
  }

  /** Returns the figures for metrics, or undefined while the index is being rebuilt. */
  figures(): CallFigures | undefined {
    const { health, index } = this;
    if (index === undefined) return undefined;
    const nowMs = this.#host.ports.clock.wall();
    return {
      functions: Array.from(index.scheduler.queues.values(), (queue) => [queue.name, queue.figures(nowMs)]),
      full: this.#fullFunctions(),
      fill: health === undefined || health instanceof Error ? undefined : health.bytes / health.maxBytes,
    };
  }

  #checkAfter(delayMs: number): void {
    if (this.#host.isOver) return;
    this.#timer?.cancel();
    this.#timer = this.#host.ports.clock.after(delayMs, () => {
      this.#check().then(
        () => this.#checkAfter(this.#following === undefined ? RETRY_MS : CHECK_MS),
        (error: unknown) => this.#failed(error),
      );
    });
  }

  async #check(): Promise<void> {
    const info = await this.records.refresh();
    if (this.#host.isOver) return;
    this.#health = info;
    if (this.#index?.identity !== info.identity) {
      this.#index?.stop();
      this.#index = new CallIndex(
        this.#host,
        this.records,
        info.identity,
        () => void this.#note.update(info.identity, true),
      );
      this.#uncounted = new Uncounted();
    }
    const index = this.#index;
    void this.#note.update(info.identity, index.hasSeenCalls);
    if (this.#following !== index) {
      this.#following = index;
      index.follower.follow(info).catch((error: unknown) => {
        if (this.#following !== index) return;
        this.#following = undefined;
        index.follower.failure = asError(error);
        this.#failed(error);
      });
    }
    await index.follower.saveWatermark(index.settlement.firstUnsettledSeq);
  }

  #failed(error: unknown): void {
    if (this.#host.isOver) return;
    const isUnsupported = isBatonError(error, 'unsupported');
    if (!(this.#health instanceof Error) && !isUnsupported)
      this.#host.ports.logger.warn({ error: explain(error) }, 'the queue is unavailable; retrying');
    this.#health = asError(error);
    this.#checkAfter(isUnsupported ? CHECK_MS : RETRY_MS);
  }
}
