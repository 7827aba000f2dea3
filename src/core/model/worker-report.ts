/**
 * Messages from a worker to the leader. Changes are numbered by the worker's `version` counter, so these messages may be reordered, lost or
 * duplicated and still merge to the same view: the highest version of a sandbox wins, and an inventory removes a missing sandbox unless
 * that sandbox is newer than the inventory.
 */
import type { Digest, RevisionId } from '../../lib/ids.ts';
import type { Fence, Incarnation } from './fence.ts';
import type { MemoryRoom } from './memory-room.ts';
import type { Label } from './resources.ts';
import type { SandboxStatus } from './sandbox.ts';
import type { ProcessInfo } from './process-info.ts';

export interface WorkerCapacity {
  readonly cpuMillis: number;
  readonly memoryMiB: number;
  readonly sandboxes: number;
}

/** The sandboxes of `revisions[i]` use `mebibytes[i]` together. Paused ones do not count. */
export interface MemoryUsage {
  readonly revisions: readonly RevisionId[];
  readonly mebibytes: readonly number[];
  /** Their number. */
  readonly sandboxes: readonly number[];
  /** The use of its largest sandbox. */
  readonly largest: readonly number[];
  /** The lowest use of a ready sandbox, with its template: a start needs at least this. 0: none is ready. */
  readonly least: readonly number[];
}

/** The sandboxes of `revisions[i]` use `millis[i]` thousandths of a core together. Idle revisions are missing. */
export interface CpuUsage {
  /** All that the worker's sandboxes can use. */
  readonly cores: number;
  readonly revisions: readonly RevisionId[];
  readonly millis: readonly number[];
}

/** A worker's measurements. The leader keeps the latest of each (fleet/readings.ts). */
export interface WorkerReadings {
  /** Sent every few seconds while it has measured sandboxes, in a hello, and when a sandbox has grown. */
  readonly memory?: MemoryUsage | undefined;
  /** Sent with `memory`. */
  readonly cpu?: CpuUsage | undefined;
  /** Undefined: the worker cannot measure its host. */
  readonly room?: MemoryRoom | undefined;
  /** The starts that have left its queue. Undefined: its driver has no queue. */
  readonly begunStarts?: number | undefined;
}

/** Sent periodically, and at once on a change. */
export interface WorkerHeartbeat extends WorkerReadings {
  readonly kind: 'heartbeat';
  readonly incarnation: Incarnation;
  /** Rises by one with each heartbeat of this incarnation. */
  readonly seq: number;
  /** The NATS server that the worker is connected to. */
  readonly natsServer: string;
  readonly capacity: WorkerCapacity;
  readonly cordoned: boolean;
  /** Cordoned, and its sandboxes are to be moved to other workers. */
  readonly draining: boolean;
  /** Its process is about to exit, and waits for the notice `running-calls`. */
  readonly stopping?: true;
  readonly driver: string;
  /** Human-readable: how sandboxes are isolated from the host, e.g. "none; programs use the host's network". */
  readonly isolation: string;
  /** It can run images, and functions without egress. */
  readonly isolates: boolean;
  /** The host ports that its jails may reach, as `hostPortsText` writes them. Undefined: it has no jails. */
  readonly hostPorts?: string;
  /** The same for all workers on one machine or Kubernetes node. */
  readonly hostId?: string;
  /** Its version (capabilities.ts). Undefined: 0. */
  readonly specVersion?: number;
  /** The public key for which the leader seals secrets. Undefined: it cannot open secrets. */
  readonly sealingKey?: string | undefined;
  /** Sent in a hello, and every few seconds. */
  readonly info?: ProcessInfo | undefined;
  /** Functions select workers by these. Sorted by name. */
  readonly labels: readonly Label[];
  /** Highest fence that this worker has seen. It is persisted before the worker acts under it. */
  readonly fence: Fence;
  /** Last command applied under `fence` by this incarnation; 0: none. */
  readonly lastCommand: number;
  /** `changes` covers versions in (sinceVersion, version]. A receiver whose version is below sinceVersion asks for an inventory. */
  readonly sinceVersion: number;
  readonly version: number;
  readonly changes: readonly SandboxStatus[];
  /** Unpacked artifacts added and removed in the same range of versions. No digest is in both lists. */
  readonly artifactsAdded: readonly Digest[];
  readonly artifactsRemoved: readonly Digest[];
}

export interface RevisionCounts {
  readonly revision: RevisionId;
  readonly starting: number;
  readonly ready: number;
}

/** The answer to the first beacon of a term. With it the leader can place sandboxes and count the scale before the inventory arrives. */
export interface WorkerHello {
  readonly kind: 'hello';
  readonly heartbeat: WorkerHeartbeat;
  readonly counts: readonly RevisionCounts[];
  /** Its unpacked artifacts, up to the number that it reports. */
  readonly artifacts: readonly Digest[];
}

/** One part of the complete list of the worker's sandboxes as of `version`. */
export interface WorkerInventory {
  readonly kind: 'inventory';
  readonly incarnation: Incarnation;
  readonly version: number;
  readonly part: number;
  readonly parts: number;
  readonly sandboxes: readonly SandboxStatus[];
  /** The first part has all artifacts; the others have none. */
  readonly artifacts: readonly Digest[];
}

export type WorkerReport = WorkerHeartbeat | WorkerHello | WorkerInventory;
