/** The inputs and effects of a worker's core. Effects are carried out in order; none starts before an earlier `persist` is durable. */
import type { Digest, SandboxId } from '../../lib/ids.ts';
import type { CreateSandbox, Prefetch } from '../model/command.ts';
import type { Label } from '../model/resources.ts';
import type { Fence, Incarnation } from '../model/fence.ts';
import type { Cloning, SandboxAddress, StartStage } from '../model/sandbox.ts';
import type { WorkerCapacity, WorkerReport } from '../model/worker-report.ts';

export interface WorkerCoreOptions {
  readonly incarnation: Incarnation;
  readonly capacity: WorkerCapacity;
  readonly driver: string;
  readonly isolation: string;
  readonly isolates: boolean;
  readonly hostPorts?: string | undefined;
  readonly cores?: number | undefined;
  /** Counts the starts that have left the driver's queue. Undefined: it has none. */
  readonly begunStarts?: (() => number) | undefined;
  readonly sealingKey?: string | undefined;
  readonly hostId?: string | undefined;
  readonly labels: readonly Label[];
  readonly heartbeatMs: number;
  /** A trial that was not adopted in this time is killed: its leader is gone. */
  readonly trialLifetimeMs: number;
  /** The highest fence in the worker's state file. */
  readonly fence: Fence;
  readonly cordoned: boolean;
  readonly draining: boolean;
  /** Artifacts that earlier incarnations left unpacked, the most recently used last. */
  readonly artifacts: readonly Digest[];
}

/** Of the worker's host, or of its cgroup if that has less. */
export interface HostMemory {
  readonly totalMiB: number;
  /** Includes caches that the kernel can reclaim. */
  readonly availableMiB: number;
  /** In use by this worker's sandboxes. */
  readonly sandboxesMiB: number;
  /** Files that its busy jails have mapped. They are a part of `availableMiB`. */
  readonly mappedMiB?: number | undefined;
  /** A start of unknown size has grown into the reserve, and waits for memory. */
  readonly hasFrozenStart?: boolean | undefined;
  /** Free swap space. Undefined: a cgroup's limit applies. */
  readonly swapMiB?: number | undefined;
  /** The room below the limit of all jails, or else that of shared-limit.ts. Undefined: there is no such limit. */
  readonly jailsLeftMiB?: number | undefined;
}

/** One measurement by a driver. */
export interface Reading {
  /** About once a second for each sandbox. `usedCpuMs` is the CPU time that it has used so far. */
  readonly sandbox?: { readonly id: SandboxId; readonly usedMiB?: number; readonly usedCpuMs?: number };
  /** At least once a second. On a nearly full host, also before a start or an exit is reported. */
  readonly host?: HostMemory;
}

export type WorkerEffect =
  /** Durable before any later effect. */
  | {
      readonly kind: 'persist';
      readonly change: 'fence' | 'cordon';
      readonly fence: Fence;
      readonly cordoned: boolean;
      readonly draining: boolean;
    }
  /** Sent to the leader of `term`; after a delay when inventories are spread. */
  | {
      readonly kind: 'report';
      readonly term: number;
      readonly report: WorkerReport;
    }
  | { readonly kind: 'start'; readonly create: CreateSandbox }
  /** `isInUse`: the leader has not withdrawn it first. */
  | { readonly kind: 'drain'; readonly sandbox: SandboxId; readonly graceMs: number; readonly isInUse?: true }
  /** Instead of a start. Answered by `onStarted` or `onResumeFailed`. */
  | { readonly kind: 'resume'; readonly create: CreateSandbox; readonly paused: SandboxId }
  /** Answered by `onPaused`, or by `onGone` if it had to be drained instead. */
  | { readonly kind: 'pause'; readonly sandbox: SandboxId; readonly graceMs: number }
  | { readonly kind: 'kill'; readonly sandbox: SandboxId }
  /** No data plane holds their addresses any more. */
  | { readonly kind: 'free-addresses'; readonly sandboxes: readonly SandboxId[] }
  | Prefetch
  | { readonly kind: 'forget-artifacts'; readonly digests: readonly Digest[] }
  /** For seconds, all beacons have had this fence, which is below the worker's. */
  | { readonly kind: 'lower-fence'; readonly fence: Fence }
  /** Another process runs under this id. */
  | { readonly kind: 'duplicate-id'; readonly other: Incarnation };

export interface SandboxStarted extends Cloning {
  readonly address: SandboxAddress;
  readonly pid: number;
  readonly stages: readonly StartStage[];
  /** The template of a clone, unless that has ended. */
  readonly template?: StartedTemplate;
}

export interface StartedTemplate {
  readonly id: SandboxId;
  readonly pid: number;
  /** The time that it saves each clone. */
  readonly bootMs: number;
}

/** Why a command did nothing; counted, and acknowledged again where that helps the sender. */
export type Refusal = 'fenced' | 'other-incarnation' | 'already-applied' | 'gap';
