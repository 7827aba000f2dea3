/**
 * A data plane's copies of the leader's two tables: the functions (`specs`), and the endpoints, which are the
 * addresses of ready sandboxes. Requests are routed from these copies alone, so a warm one needs no leader.
 * The leader can send both again at any time, which is why a data plane is stateless.
 *
 * `start` subscribes to the leader's broadcasts on NATS. Batches carry the changes. Beacons, which come
 * several times a second, carry the position and a checksum of each table, and so reveal a lost batch. The
 * data plane then pulls a snapshot (puller.ts), as it does when it starts empty. Each change is passed on to
 * the dispatcher, which queues requests and chooses their sandboxes.
 *
 * The copies are also saved to the table file (table-store.ts). It is a cache with one purpose: a data plane
 * that restarts while no leader can be reached serves from it (`load`). A missing or damaged file is ignored.
 * The file is written in the background, except that a change which restricts callers is acknowledged only
 * after a write, so that such a restart cannot undo it. If that write fails, the file is removed instead.
 */
import { explain } from '../../lib/errors.ts';
import type { ClusterId, DataPlaneId, RevisionId, SandboxId } from '../../lib/ids.ts';
import { EndpointReplica, type TableUpdate } from '../../core/endpoints/endpoint-replica.ts';
import { AcknowledgedIndex } from '../../core/dispatch/acknowledged-index.ts';
import type { Dispatcher } from '../../core/dispatch/dispatcher.ts';
import { Routes } from '../../core/dispatch/routes.ts';
import { Visitors } from '../../core/dispatch/visitors.ts';
import { SpecReplica, type SpecUpdate } from '../../core/dispatch/spec-replica.ts';
import { compareFence, NO_FENCE, type Fence, type Incarnation } from '../../core/model/fence.ts';
import { ReachedQuotas } from '../../core/dispatch/reached-quotas.ts';
import type { Beacon, EndpointChange, SpecBatch } from '../../core/model/messages/broadcast.ts';
import { LOWER_FENCE_MESSAGE } from '../../core/model/messages/lower-beacons.ts';
import { OLDEST_PEER_VERSION } from '../../core/model/capabilities.ts';
import { olderReleaseError } from '../../core/model/older-release.ts';
import type { Bus, BusMessage, BusSubscription } from '../../ports/bus.ts';
import type { Clock, Logger, Random, Timer } from '../../ports/system.ts';
import type { TableFile } from '../../ports/table-file.ts';
import {
  decodeBeacon,
  decodeEndpointBatch,
  decodeEndpointSnapshot,
  decodeSpecBatch,
  decodeSpecSnapshot,
} from '../../wire/broadcast-codec.ts';
import type { Subjects } from '../../wire/subjects.ts';
import type { LeaderLink } from '../leader/leader-link.ts';
import type { MalformedMessages } from '../monitoring/malformed.ts';
import type { DataPlaneMetrics } from '../monitoring/metrics.ts';
import { Puller } from './puller.ts';
import { decodeTables, encodeTables, SpecEncoder } from './table-store.ts';
import type { MissingVolume } from '../../core/model/functions/volume.ts';

const EXPIRE_EVERY_MS = 10_000;
/**
 * An unchanged table is written again, so that its file does not look outdated while a leader still confirms
 * it.
 */
const CONFIRM_FILE_EVERY_MS = 60_000;
/**
 * The pause between two writes, as a multiple of the last write's duration, up to `SAVE_REST_MOST_MS`. It
 * limits the cost of large tables that change often.
 */
const SAVE_REST = 100;
const SAVE_REST_MOST_MS = 10_000;

export interface TablesOptions {
  readonly id: DataPlaneId;
  readonly clock: Clock;
  readonly bus: Bus;
  readonly cluster: ClusterId;
  readonly subjects: Subjects;
  readonly link: LeaderLink;
  readonly dispatcher: Pick<
    Dispatcher<unknown>,
    'putRevision' | 'deleteRevision' | 'reroute' | 'putEndpoint' | 'withdrawEndpoint' | 'setOwner'
  >;
  readonly random: Random;
  readonly file: TableFile;
  readonly saveDelayMs: number;
  readonly metrics: DataPlaneMetrics;
  readonly malformed: MalformedMessages;
  readonly logger: Logger;
  /** Is called on the first message of a new leader, and on the first message since this process started. */
  readonly onLeader: () => void;
  /** Is called when a leader with this lower fence needs a report. */
  readonly onLowerFence: (fence: Fence) => void;
  /** Is called with the latest incarnation (run of the process) of this data plane that the leader knows. */
  readonly onHeard: (heard: Incarnation) => void;
  /** Is called after functions have changed. */
  readonly onSpecs: () => void;
  /** Is called after a complete snapshot of the functions. */
  readonly onAllSpecs: () => void;
  /** Is called when an acknowledgement may have changed, so that the leader needs a report. */
  readonly onApplied: () => void;
  /** Is called when the dispatcher has effects to carry out. */
  readonly onEffects: () => void;
  readonly onBeacon: (beacon: Beacon) => void;
  /** Is called with the digest of the certificates in each beacon. */
  readonly onCertificates?: (digest: number) => void;
  readonly onUsage: (usage: NonNullable<SpecBatch['usage']>) => void;
}

export class Tables {
  readonly specs: SpecReplica = new SpecReplica();
  /**
   * The log index up to which this data plane acknowledges changes of functions. It stays before a change
   * that restricts callers until that change is saved, or the outdated file was discarded.
   */
  readonly acknowledged: AcknowledgedIndex = new AcknowledgedIndex(this.specs);
  /**
   * The splits of traffic between revisions that this data plane uses. They may lag behind the newest ones.
   */
  readonly routes: Routes;
  readonly visitors: Visitors;
  readonly quotas: ReachedQuotas = new ReachedQuotas();
  /** The volumes for which starts wait, according to the last beacon. */
  missingVolumes: readonly MissingVolume[] | undefined;
  /**
   * The revisions that are busy on the CPU while their callers leave, according to the last beacon (see
   * throttles.ts).
   */
  computing: readonly RevisionId[] = [];
  endpoints: EndpointReplica = new EndpointReplica();
  readonly #options: TablesOptions;
  readonly #pullSpecs: Puller;
  readonly #pullEndpoints: Puller;
  readonly #subscriptions: BusSubscription[] = [];
  /** The origin of the complete table of endpoints. */
  #endpointSource: 'none' | 'file' | 'leader' = 'none';
  #afterEndpoints: (() => void) | undefined;
  #appliedIndex = 0;
  #believed: Fence = NO_FENCE;
  /** The last endpoint batch in the table file. */
  #stored: { readonly fence: Fence; readonly seq: number } | undefined;
  /** Whether no new endpoint has arrived yet in the current term. */
  #isNewTerm = false;
  #saveTimer: Timer | undefined;
  #expireTimer: Timer | undefined;
  #saving: Promise<void> | undefined;
  #saveTookMs = 0;
  readonly #specEncoder = new SpecEncoder();
  /** The time at which the endpoints in the file were last confirmed. */
  #savedConfirmedMs = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(options: TablesOptions) {
    this.#options = options;
    const { clock, link, onHeard, dispatcher, random } = options;
    const endpointsOf = (revision: RevisionId): number => this.endpoints.endpointsOf(revision);
    this.routes = new Routes({ random, endpointsOf, dispatcher });
    this.visitors = new Visitors(random);
    // Beacons may arrive while nothing reaches the leader, which then acknowledges changes without this data
    // plane. So a slow pull counts as a reconnection.
    const onLate = (): void => this.routes.onReconnect(clock.now());
    this.#pullSpecs = new Puller({
      stream: 'specs',
      clock,
      link,
      onHeard,
      onLate,
      onSnapshot: (bytes) => this.#onSpecs(bytes),
    });
    this.#pullEndpoints = new Puller({
      stream: 'endpoints',
      clock,
      link,
      onHeard,
      onLate,
      onSnapshot: (bytes) => this.#onEndpoints(bytes),
    });
  }

  /** Whether both tables are complete, from a leader or from the file. */
  get synced(): boolean {
    return this.specs.synced && this.#endpointSource !== 'none';
  }

  /** Loads the table file. A damaged or unreadable file is ignored. */
  async load(): Promise<void> {
    const { file, logger, clock, link, dispatcher, cluster } = this.#options;
    try {
      const stored = await file.load();
      if (stored === undefined) return;
      const saved = decodeTables(stored.bytes);
      if ((saved.specs.cluster ?? cluster) !== cluster)
        return logger.warn(
          { cluster: saved.specs.cluster },
          'the table file is from another cluster; ignoring it',
        );
      const now = clock.now();
      this.endpoints = EndpointReplica.restore(
        saved.endpoints,
        now - (stored.ageMs ?? Number.POSITIVE_INFINITY),
      );
      // Old endpoints with TCP addresses expire before any request is sent, because their ports may belong to
      // other functions now.
      const expired = this.endpoints.expire(now).changes.length;
      const { changes } = this.specs.onSnapshot(saved.specs);
      link.restore(saved.endpoints.fence);
      link.restore(saved.specs.fence);
      this.routes.onTableFile(saved.specs.functions, now);
      for (const { revision, owner } of saved.endpoints.owners) dispatcher.setOwner(revision, owner, now);
      for (const endpoint of this.endpoints.endpoints()) dispatcher.putEndpoint(endpoint, now);
      this.#endpointSource = 'file';
      const { size } = this.endpoints;
      logger.info({ functions: changes.length, endpoints: size, expired }, 'serving from the table file');
    } catch (error) {
      logger.warn({ error: explain(error) }, 'table file ignored');
    }
  }

  start(): void {
    const { id, bus, subjects, malformed } = this.#options;
    const on = <T>(
      subject: string,
      kind: string,
      decode: (bytes: Uint8Array) => T,
      handle: (message: T) => void,
    ): void => {
      const receive = ({ subject: from, payload }: BusMessage): void => {
        const message = malformed.decode(kind, from, payload, decode);
        if (message !== undefined && !this.#stopped) handle(message);
      };
      this.#subscriptions.push(bus.subscribe(subject, receive));
    };
    on(subjects.beacons, 'beacon', decodeBeacon, (beacon) => {
      if (!this.#see(beacon.fence)) return this.#onLowerBeacon(beacon.fence);
      this.#options.link.leaseMs = beacon.leaseMs;
      if (beacon.quotas !== undefined) this.quotas.onBeacon(beacon.quotas.rows, this.#options.clock.now());
      this.missingVolumes = beacon.missingVolumes?.rows;
      this.computing = beacon.computing?.revisions ?? [];
      this.#options.onBeacon(beacon);
      this.#options.onCertificates?.(beacon.certificateDigest);
      const update = this.endpoints.onBeacon(beacon, this.#options.clock.now());
      // No pull is needed, so the table is complete, even if it is empty.
      if (!update.pull && !update.fenced) this.#endpointSource = 'leader';
      this.#applyEndpoints(update, { isComplete: beacon.complete });
      const { fence, specIndex, specDigest, keyDigest, voucherKey = this.specs.voucherKey } = beacon;
      if (voucherKey !== this.specs.voucherKey) this.#saveSoon();
      this.specs.voucherKey = voucherKey;
      this.#applySpecs(this.specs.onBeacon(fence, specIndex, specDigest, keyDigest));
    });
    on(subjects.allEndpoints, 'endpoints', decodeEndpointBatch, (batch) => {
      if (this.#see(batch.fence))
        this.#applyEndpoints(this.endpoints.onBatch(batch, this.#options.clock.now()));
    });
    on(subjects.earlyEndpointsInbox(id), 'endpoints', decodeEndpointBatch, (batch) => {
      if (this.#see(batch.fence)) this.#applyEndpoints(this.endpoints.onEarlyCopy(batch));
    });
    on(subjects.allSpecs, 'specs', decodeSpecBatch, (batch) => {
      if (!this.#see(batch.fence)) return;
      if (batch.usage === undefined) this.#applySpecs(this.specs.onBatch(batch));
      else this.#options.onUsage(batch.usage);
    });
    this.#expire();
  }

  /**
   * Marks an endpoint that has refused a connection, so that the dispatcher is notified if the leader
   * publishes it again.
   */
  refuse(sandbox: SandboxId): void {
    this.endpoints.refuse(sandbox);
  }

  /** Pulls a new snapshot of the functions. */
  askForSpecs(): void {
    this.#pullSpecs.pull(true);
  }

  /**
   * Calls `run` once the endpoints come from a leader, and no longer from the file. The file's endpoints may
   * make this data plane go on using a split of traffic that was replaced.
   */
  afterEndpoints(run: () => void): void {
    const isKnown = this.#endpointSource === 'leader';
    this.#afterEndpoints = isKnown ? undefined : run;
    if (isKnown) run();
  }

  /** Applies the result of a lookup. */
  onSpecUpdate(update: SpecUpdate): void {
    this.#applySpecs(update);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#pullSpecs.stop();
    this.#pullEndpoints.stop();
    this.#expireTimer?.cancel();
    await this.#saving;
    if (this.#saveTimer !== undefined) {
      this.#saveTimer.cancel();
      await this.#saveOrDiscard();
    }
  }

  /** Checks a message's fence. Returns false if it is outdated, and the message must be ignored. */
  #see(fence: Fence): boolean {
    const { link, clock } = this.#options;
    const { isLeaseOver } = link;
    const seen = link.see(fence);
    if (seen !== 'refused' && isLeaseOver && this.specs.synced) this.routes.onReconnect(clock.now());
    if (isLeaseOver) this.routes.onEndpointsOutdated();
    if (seen === 'refused') this.#options.metrics.fenced.inc();
    if (seen === 'new') this.#options.onLeader();
    if (seen !== 'refused') this.#believe(fence);
    return seen !== 'refused';
  }

  #onLowerBeacon(fence: Fence): void {
    const { link, logger, onLowerFence } = this.#options;
    const { report, log } = link.onLowerBeacon(fence);
    if (log) logger.error({ leader: fence, own: link.fence }, LOWER_FENCE_MESSAGE);
    if (report) onLowerFence(fence);
  }

  /** Logs each new fence. Chaos runs and the failover benchmark read this. */
  #believe(fence: Fence): void {
    if (compareFence(fence, this.#believed) === 0) return;
    this.#believed = fence;
    this.#isNewTerm = true;
    const { logger, clock } = this.#options;
    logger.info({ epoch: fence.epoch, term: fence.term, atMs: clock.now() }, 'fence accepted');
  }

  #onSpecs(bytes: Uint8Array): void {
    const snapshot = this.#options.malformed.decode('spec snapshot', 'pull', bytes, decodeSpecSnapshot);
    if (snapshot === undefined) return;
    const update = this.specs.onSnapshot(snapshot);
    this.#applySpecs(update);
    if (update.fenced) return;
    this.#options.onAllSpecs();
    // A leader announces no version, but each record names the version that derived it.
    const [record] = snapshot.functions;
    if (record === undefined || record.version >= OLDEST_PEER_VERSION) return;
    const { message, hint } = olderReleaseError('the leader');
    this.#options.logger.error({}, `${message}; ${hint}`);
  }

  #onEndpoints(bytes: Uint8Array): void {
    const { malformed, clock } = this.#options;
    const snapshot = malformed.decode('endpoint snapshot', 'pull', bytes, decodeEndpointSnapshot);
    if (snapshot === undefined) return;
    const update = this.endpoints.onSnapshot(snapshot, clock.now());
    if (!update.fenced) {
      this.#endpointSource = 'leader';
      this.#believe(snapshot.fence);
    }
    this.#applyEndpoints(update, { isSnapshot: true, isComplete: snapshot.complete });
  }

  #applySpecs(update: SpecUpdate): void {
    const { clock, metrics, logger, onSpecs, onApplied, onEffects } = this.#options;
    if (update.fenced) return metrics.fenced.inc();
    if (update.isOutdated)
      logger.warn(
        {},
        'the functions differ from the leader’s, as after a restore or a recovery; replacing them',
      );
    if (update.pull) {
      metrics.pulls.inc('specs');
      this.#pullSpecs.pull();
    }
    // A lookup of one function may already have brought the change. The new log index must still be reported,
    // because the leader waits for it.
    const isSame = update.changes.length === 0 && update.revokes !== true;
    if (isSame && this.specs.specIndex === this.#appliedIndex) return;
    this.acknowledged.onUpdate(update, this.#appliedIndex);
    this.#appliedIndex = this.specs.specIndex;
    this.routes.onFunctions(update.changes, clock.now());
    for (const { before, after } of update.changes) if (after === undefined) this.visitors.forget(before.uid);
    onEffects();
    onSpecs();
    onApplied();
    this.#saveSoon();
  }

  /**
   * Passes changes of the endpoints on to the dispatcher. `isComplete` means that the message describes the
   * whole table of a leader that has reconstructed its state.
   */
  #applyEndpoints(update: TableUpdate, { isSnapshot = false, isComplete = false } = {}): void {
    const { dispatcher, clock, metrics, onApplied, onEffects } = this.#options;
    if (update.fenced) return metrics.fenced.inc();
    if (update.pull) {
      metrics.pulls.inc('endpoints');
      this.#pullEndpoints.pull();
      this.routes.onEndpointsOutdated();
    }
    const now = clock.now();
    for (const change of update.changes) {
      if (change.kind === 'put') dispatcher.putEndpoint(change.endpoint, now, change.times);
      else if (change.kind === 'withdraw') {
        metrics.withdrawals.inc();
        dispatcher.withdrawEndpoint(change.sandbox, now, change);
      } else dispatcher.setOwner(change.revision, change.owner, now);
    }
    const hasCaughtUp = isComplete && !update.pull && this.routes.onEndpointsCurrent(now);
    const isFollowing = this.routes.onEndpoints(update.changes, now) || hasCaughtUp;
    onEffects();
    if (this.#isNewTerm) this.#noteFirst(update.changes, now);
    // The leader waits for the acknowledgement of withdrawals and of new owners (the data planes to which a
    // revision's requests are forwarded), but not for that of a new sandbox.
    if (isFollowing || isSnapshot || update.changes.some(({ kind }) => kind !== 'put')) onApplied();
    if (isFollowing || update.changes.length > 0 || update.newFence) this.#saveSoon();
    if (this.#afterEndpoints !== undefined) this.afterEndpoints(this.#afterEndpoints);
  }

  /** Logs when the first new endpoint of a term arrives. */
  #noteFirst(changes: readonly EndpointChange[], atMs: number): void {
    const first = changes.find((change) => change.kind === 'put');
    if (first === undefined) return;
    this.#isNewTerm = false;
    const { sandbox } = first.endpoint;
    this.#options.logger.info(
      { term: this.#believed.term, sandbox, atMs },
      'the first new sandbox of this term',
    );
  }

  /**
   * Removes the endpoints with TCP addresses that were not confirmed for long, because ports are reused for
   * other functions.
   */
  #expire(): void {
    const { clock } = this.#options;
    const now = clock.now();
    this.#applyEndpoints(this.endpoints.expire(now));
    if (this.endpoints.confirmedMs(now) - this.#savedConfirmedMs >= CONFIRM_FILE_EVERY_MS) this.#saveSoon();
    this.#expireTimer = clock.after(EXPIRE_EVERY_MS, () => this.#expire());
  }

  /** The last endpoint batch in the table file, or undefined if the file has none of the current fence. */
  get storedSeq(): number | undefined {
    const stored = this.#stored;
    return stored && compareFence(stored.fence, this.endpoints.fence) === 0 ? stored.seq : undefined;
  }

  /**
   * Schedules a write of the table file. It writes at once if an acknowledgement to the leader waits for
   * that, and no write is running.
   */
  #saveSoon(): void {
    if (this.#stopped) return;
    if (this.acknowledged.isPinned && this.#saving === undefined) return this.#saveNow();
    const { clock, saveDelayMs } = this.#options;
    const waitMs = Math.max(saveDelayMs, Math.min(SAVE_REST * this.#saveTookMs, SAVE_REST_MOST_MS));
    this.#saveTimer ??= clock.after(waitMs, () => {
      this.#saveTimer = undefined;
      if (this.#saving === undefined) this.#saveNow();
      else this.#saveSoon();
    });
  }

  #saveNow(): void {
    this.#saveTimer?.cancel();
    this.#saveTimer = undefined;
    const onWritten = this.acknowledged.onWrite();
    this.#saving = this.#saveOrDiscard().finally(() => {
      this.#saving = undefined;
      if (!this.acknowledged.isPinned) return;
      onWritten();
      this.#options.onApplied();
      if (this.acknowledged.isPinned) this.#saveSoon();
    });
  }

  /**
   * Writes the table file, or else removes it if it lacks a restriction of callers. A full disk still allows
   * that. A read-only one does not, but the change is acknowledged all the same: otherwise this data plane
   * would hold up every later deployment.
   */
  async #saveOrDiscard(): Promise<void> {
    const { file, logger } = this.#options;
    const { isPinned } = this.acknowledged;
    if ((await this.#save()) || !isPinned) return;
    try {
      await file.remove();
    } catch (error) {
      logger.error({ error: explain(error) }, 'the table file has outdated access rules; delete it');
    }
  }

  /**
   * Returns whether the table file was written. It never rejects, because the file is only needed for a
   * restart without a leader.
   */
  async #save(): Promise<boolean> {
    if (!this.synced) return false;
    const { clock, file, logger, cluster } = this.#options;
    const beganMs = clock.now();
    try {
      const confirmedMs = this.endpoints.confirmedMs(beganMs);
      const specs = { ...this.routes.saved(this.specs.save()), cluster };
      const pieces = encodeTables({ specs, endpoints: this.endpoints.save() }, this.#specEncoder);
      const { fence, seq } = this.endpoints;
      await file.save(pieces, beganMs - confirmedMs);
      this.#stored = { fence, seq };
      this.#savedConfirmedMs = confirmedMs;
      return true;
    } catch (error) {
      logger.warn({ error: explain(error) }, 'cannot write the table file');
      return false;
    } finally {
      this.#saveTookMs = clock.now() - beganMs;
    }
  }
}
