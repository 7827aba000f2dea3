/**
 * The leader's view of one worker, built from the worker's reports. `merge` takes each report, and returns
 * the sandboxes that have changed (reconstruction.ts applies them). There are three kinds of report. A hello
 * only counts the sandboxes, a heartbeat has the latest changes, and an inventory lists all sandboxes, in one
 * or more parts.
 *
 * The worker numbers its changes, and such a number is called a version. Reports merge by version
 * (worker-report.ts), so loss, duplication and reordering of messages end in the same view.
 */
import type { Digest, RevisionId, SandboxId, WorkerId } from '../../lib/ids.ts';
import type { Label } from '../model/functions/resources.ts';
import { NO_INCARNATION, orderIncarnation, type Incarnation } from '../model/fence.ts';
import type { SandboxStatus } from '../model/sandbox.ts';
import type {
  RevisionCounts,
  WorkerCapacity,
  WorkerHeartbeat,
  WorkerInventory,
  WorkerReport,
} from '../model/messages/worker-report.ts';
import type { ProcessInfo } from '../model/messages/process-info.ts';
import { mergeReadings, NO_READINGS, type Readings } from './readings.ts';

const NO_ARTIFACTS: ReadonlySet<Digest> = new Set();
const NO_CAPACITY: WorkerCapacity = { cpuMillis: 0, memoryMiB: 0, sandboxes: 0 };

/**
 * The change of one sandbox. `before` is undefined if it is new to this view, and `after` if an inventory or
 * a restart shows that the worker does not have it. If the worker reports its end, `after` has the state
 * `gone`.
 */
export interface SandboxChange {
  readonly before: SandboxStatus | undefined;
  readonly after: SandboxStatus | undefined;
}

export interface MergeResult {
  readonly changes: readonly SandboxChange[];
  /** Whether the view lacks changes, so that the leader must ask the worker for an inventory. */
  readonly needInventory: boolean;
  /**
   * This is set if the report is of an earlier incarnation (run of the worker), or of a second process under
   * this id.
   */
  readonly refused: 'older' | 'duplicate' | undefined;
  /** Whether the report is of a new incarnation, so that all sandboxes of the earlier one are gone. */
  readonly restarted: boolean;
  /** Whether this report completes an inventory, or shows that the worker has never run anything. */
  readonly inventoried: boolean;
}

/** An inventory of which not all parts have arrived. */
interface PartialInventory {
  readonly version: number;
  readonly parts: number;
  readonly got: Set<number>;
  readonly ids: Set<SandboxId>;
}

export class WorkerView {
  readonly id: WorkerId;
  incarnation: Incarnation = NO_INCARNATION;
  capacity: WorkerCapacity = NO_CAPACITY;
  cordoned = false;
  draining = false;
  driver = '';
  isolation = '';
  isolates = false;
  hostPorts: string | undefined;
  hostId: string | undefined;
  specVersion = 0;
  sealingKey: string | undefined;
  info: ProcessInfo | undefined;
  labels: readonly Label[] = [];
  natsServer = '';
  readings: Readings = NO_READINGS;
  /**
   * The ready and starting sandboxes of each revision, from the hello. They are used until the inventory
   * arrives.
   */
  counts: readonly RevisionCounts[] = [];
  readonly sandboxes: Map<SandboxId, SandboxStatus> = new Map();
  hasInventory = false;
  /** The number of the last hello, or 0 if there was none. */
  #helloSeq = 0;
  /** The artifacts that the worker has unpacked. Each change makes a new object. */
  artifacts: ReadonlySet<Digest> = NO_ARTIFACTS;
  /** The worker's version as of which `artifacts` is known. */
  #artifactsVersion = 0;
  /**
   * The number of the latest heartbeat. An earlier one that comes late does not overwrite the worker's
   * properties.
   */
  #seq = 0;
  /** Everything up to this version was seen. */
  #version = 0;
  /**
   * The sandboxes that were reported gone at a version beyond `#version`, so that no older status brings them
   * back. The versions still in flight bound its size.
   */
  readonly #gone = new Map<SandboxId, number>();
  #partial: PartialInventory | undefined;

  constructor(id: WorkerId) {
    this.id = id;
  }

  /**
   * Whether the worker's inventory or at least its counts have arrived. Before that, the leader cannot tell
   * whether the worker has room.
   */
  get isKnown(): boolean {
    return this.hasInventory || this.#helloSeq > 0;
  }

  /** The version up to which every change is in this view. */
  get version(): number {
    return this.#version;
  }

  merge(report: WorkerReport): MergeResult {
    const incarnation = report.kind === 'hello' ? report.heartbeat.incarnation : report.incarnation;
    const order = orderIncarnation(incarnation, this.incarnation);
    if (order === 'older' || order === 'duplicate') {
      return { changes: [], needInventory: false, refused: order, restarted: false, inventoried: false };
    }
    const changes: SandboxChange[] = [];
    const restarted = order === 'newer' && this.incarnation !== NO_INCARNATION;
    if (order === 'newer') this.#begin(incarnation, changes);
    switch (report.kind) {
      case 'hello':
        // A heartbeat that was sent later may have arrived before this hello.
        if (report.heartbeat.seq >= this.#helloSeq) this.counts = report.counts;
        this.#helloSeq = Math.max(this.#helloSeq, report.heartbeat.seq);
        this.#holds(report.heartbeat.version, report.artifacts);
        return this.#heartbeat(report.heartbeat, changes, restarted);
      case 'heartbeat':
        return this.#heartbeat(report, changes, restarted);
      case 'inventory':
        return this.#inventory(report, changes, restarted);
      default:
        throw new Error('unreachable');
    }
  }

  #begin(incarnation: Incarnation, changes: SandboxChange[]): void {
    for (const before of this.sandboxes.values()) changes.push({ before, after: undefined });
    this.sandboxes.clear();
    this.#gone.clear();
    this.#seq = 0;
    this.#version = 0;
    this.#partial = undefined;
    this.info = undefined;
    this.counts = [];
    this.hasInventory = false;
    this.#helloSeq = 0;
    this.artifacts = NO_ARTIFACTS;
    this.#artifactsVersion = 0;
    this.incarnation = incarnation;
  }

  #heartbeat(heartbeat: WorkerHeartbeat, changes: SandboxChange[], restarted: boolean): MergeResult {
    if (heartbeat.seq >= this.#seq) {
      this.#seq = heartbeat.seq;
      this.capacity = heartbeat.capacity;
      this.cordoned = heartbeat.cordoned;
      this.draining = heartbeat.draining;
      this.driver = heartbeat.driver;
      this.isolation = heartbeat.isolation;
      this.isolates = heartbeat.isolates;
      this.hostPorts = heartbeat.hostPorts;
      this.hostId = heartbeat.hostId;
      this.specVersion = heartbeat.specVersion ?? 0;
      this.sealingKey = heartbeat.sealingKey;
      this.labels = heartbeat.labels;
      this.natsServer = heartbeat.natsServer;
      this.readings = mergeReadings(this.readings, heartbeat);
    }
    // Few heartbeats have the information about the process, so even a late heartbeat's is taken.
    this.info = heartbeat.info ?? this.info;
    for (const status of heartbeat.changes) this.#apply(status, changes);
    const gap = heartbeat.sinceVersion > this.#version;
    if (!gap) {
      this.#version = Math.max(this.#version, heartbeat.version);
      this.#forgetGone();
      this.#artifactsChanged(heartbeat);
    }
    // A worker that never ran anything has an empty inventory.
    if (heartbeat.version === 0) this.hasInventory = true;
    const needInventory = gap || !this.hasInventory;
    return { changes, needInventory, refused: undefined, restarted, inventoried: heartbeat.version === 0 };
  }

  /** Replaces the list of artifacts, unless the known one is newer. */
  #holds(version: number, artifacts: readonly Digest[]): void {
    if (version < this.#artifactsVersion) return;
    this.#artifactsVersion = version;
    this.artifacts = artifacts.length === 0 ? NO_ARTIFACTS : new Set(artifacts);
  }

  /**
   * Applies a heartbeat's changes to the artifacts. It is not called after missed changes, where the view
   * waits for the complete list.
   */
  #artifactsChanged({ version, artifactsAdded, artifactsRemoved }: WorkerHeartbeat): void {
    if (artifactsAdded.length + artifactsRemoved.length === 0 || version <= this.#artifactsVersion) return;
    const removed = new Set(artifactsRemoved);
    this.#holds(
      version,
      [...this.artifacts, ...artifactsAdded].filter((digest) => !removed.has(digest)),
    );
  }

  #inventory(report: WorkerInventory, changes: SandboxChange[], restarted: boolean): MergeResult {
    for (const status of report.sandboxes) this.#apply(status, changes);
    if (report.part === 0) this.#holds(report.version, report.artifacts);
    let partial = this.#partial;
    if (partial === undefined || report.version > partial.version) {
      partial = { version: report.version, parts: report.parts, got: new Set(), ids: new Set() };
      this.#partial = partial;
    }
    let inventoried = false;
    if (report.version === partial.version) {
      partial.got.add(report.part);
      for (const { id } of report.sandboxes) partial.ids.add(id);
      if (partial.got.size === partial.parts) {
        inventoried = true;
        this.#close(partial, changes);
      }
    }
    return { changes, needInventory: false, refused: undefined, restarted, inventoried };
  }

  /**
   * Completes an inventory. The worker has exactly these sandboxes as of its version, so older ones that are
   * missing are gone.
   */
  #close(partial: PartialInventory, changes: SandboxChange[]): void {
    for (const [id, before] of this.sandboxes) {
      if (before.version > partial.version || partial.ids.has(id)) continue;
      this.sandboxes.delete(id);
      changes.push({ before, after: undefined });
    }
    this.#partial = undefined;
    this.hasInventory = true;
    this.#version = Math.max(this.#version, partial.version);
    this.#forgetGone();
  }

  /**
   * Drops the entries that are no longer needed, because the view's own version rejects their late statuses.
   */
  #forgetGone(): void {
    for (const [id, version] of this.#gone) if (version <= this.#version) this.#gone.delete(id);
  }

  #apply(status: SandboxStatus, changes: SandboxChange[]): void {
    const before = this.sandboxes.get(status.id);
    // Everything up to this version is in the view already, so the message is late.
    if (status.version <= (before?.version ?? this.#version)) return;
    if ((this.#gone.get(status.id) ?? 0) >= status.version) return;
    if (status.state === 'gone') {
      this.sandboxes.delete(status.id);
      this.#gone.set(status.id, status.version);
      if (this.#gone.size > 4_096) this.#gone.delete(this.#gone.keys().next().value as SandboxId);
    } else {
      this.sandboxes.set(status.id, status);
    }
    changes.push({ before, after: status });
  }

  /** Returns how many sandboxes of a revision the worker has reported in its hello. */
  countOf(id: RevisionId): number {
    const count = this.counts.find(({ revision }) => revision === id);
    return count === undefined ? 0 : count.starting + count.ready;
  }
}
