/**
 * The interfaces through which the processes of the model cluster reach one another, the cluster, and the
 * checks.
 */
import type { MetadataState } from '../../../../src/core/metadata/metadata-state.ts';
import type {
  MetadataCommand,
  MetadataOutcome,
  ProposedCommand,
} from '../../../../src/core/model/metadata.ts';
import type { RaftMessage } from '../../../../src/core/raft/types.ts';
import type {
  DataPlaneId,
  FunctionName,
  ReplicaId,
  RevisionId,
  SandboxId,
  WorkerId,
} from '../../../../src/lib/ids.ts';
import type { Dispatcher } from '../../../../src/core/dispatch/dispatcher.ts';
import type { SpecReplica } from '../../../../src/core/dispatch/spec-replica.ts';
import type { EndpointReplica } from '../../../../src/core/endpoints/endpoint-replica.ts';
import type { Leader } from '../../../../src/core/leader/leader.ts';
import type {
  Beacon,
  EndpointBatch,
  EndpointChange,
  EndpointSnapshot,
  SpecBatch,
  SpecSnapshot,
} from '../../../../src/core/model/messages/broadcast.ts';
import type {
  CommandEnvelope,
  CreateSandbox,
  WorkerNotice,
} from '../../../../src/core/model/messages/command.ts';
import type { Fence, Incarnation } from '../../../../src/core/model/fence.ts';
import type { DataPlaneReport, LookupReply } from '../../../../src/core/model/messages/data-plane-report.ts';
import type { Endpoint, SandboxStatus } from '../../../../src/core/model/sandbox.ts';
import type { WorkerCore } from '../../../../src/core/worker/worker-core.ts';
import type { EventQueue } from '../../../sim/event-queue.ts';
import type { Network } from '../network.ts';
import type { Registry } from '../checks/committed-registry.ts';
import type { Request } from '../request.ts';

/** A sandbox's process. */
export interface Running {
  /** What it was started by, and has been told. */
  readonly create: CreateSandbox;
  accepts: boolean;
  isPaused: boolean;
  /** The ids that it had before its resumes. Their endpoints have the same address. */
  readonly formerIds: SandboxId[];
  inFlight: number;
  /** Called when its process ends. */
  readonly onEnd: Set<() => void>;
}

export interface WorkerMember {
  readonly id: WorkerId;
  readonly core: WorkerCore;
  readonly running: ReadonlyMap<SandboxId, Running>;
  onBeacon(beacon: Beacon): void;
  onCommand(envelope: CommandEnvelope): void;
  onNotice(notice: WorkerNotice): void;
}

export interface ReplicaMember {
  readonly id: ReplicaId;
  onRaft(message: RaftMessage): void;
  onProbe(): void;
}

/** What a leader needs of the replica that it runs in. */
export interface LeaderHost {
  readonly id: ReplicaId;
  /** As applied there. */
  readonly state: MetadataState;
  /** The connection that everything but Raft goes over. */
  readonly bulk: { readonly up: boolean; readonly sinceMs: number };
  /** The no-op of its term is applied, and its quorum was heard within an election timeout. */
  mayAct(): boolean;
  /** `overtaken`: nobody knows whether it will be. Never answered when the replica dies first. */
  propose(command: ProposedCommand, onEnd: (outcome: MetadataOutcome | 'overtaken') => void): void;
  readIndex(onEnd: (isServed: boolean) => void): void;
}

export interface DataPlaneMember {
  readonly id: DataPlaneId;
  readonly incarnation: Incarnation;
  readonly specs: SpecReplica;
  readonly table: EndpointReplica;
  readonly dispatcher: Dispatcher<Request>;
  onBeacon(beacon: Beacon): void;
  onBatch(batch: EndpointBatch): void;
  onSpecs(batch: SpecBatch): void;
  /** A peer hands over a request of a revision that this one owns. */
  accept(request: Request, revision: RevisionId, deadlineMs: number, peerIsAhead: boolean): void;
}

export function incarnationOf({ id, incarnation }: Pick<DataPlaneMember, 'id' | 'incarnation'>): string {
  return `${id}/${incarnation.ms}/${incarnation.nonce}`;
}

export interface LeaderMember {
  readonly fence: Fence;
  readonly core: Leader;
  readonly host: ReplicaId;
  /** Withdrawn by a word of its own, at some time. */
  readonly withdrew: ReadonlySet<SandboxId>;
  readonly heardMs: ReadonlyMap<WorkerId, number>;
  /** Of data planes: the incarnation that was heard last. */
  readonly incarnations: Map<DataPlaneId, number>;
  /** Silent for a suspicion interval at some time. */
  readonly missed: ReadonlySet<WorkerId>;
  heardWorker(worker: WorkerId): void;
  /** One turn of its loop with what came over the bus; nothing while it is stopped, gone or cut off. */
  hear(run: (leader: Leader, nowMs: number) => void): void;
  /** Undefined: it may not publish now. */
  endpointSnapshot(): EndpointSnapshot | undefined;
  specSnapshot(): SpecSnapshot | undefined;
  lookUp(address: FunctionName, onEnd: (reply: LookupReply) => void): void;
}

/** Told of everything that could break a promise; a broken one throws at once. */
export interface Checks {
  onApplied(replica: ReplicaId, index: number, command: MetadataCommand): void;
  onStart(sandbox: SandboxId): void;
  onResume(create: CreateSandbox, running: Running): void;
  /** A request arrived at a paused sandbox, or by the endpoint of an earlier id. */
  onStale(dataPlane: DataPlaneMember, endpoint: Endpoint, running: Running): void;
  onWorkerSees(worker: WorkerId, fence: Fence): void;
  onCommandApplied(worker: WorkerMember, envelope: CommandEnvelope): void;
  onCommandSent(leader: LeaderMember, worker: WorkerId, envelope: CommandEnvelope): void;
  onBatchSent(leader: LeaderMember, batch: EndpointBatch): void;
  onSnapshotMade(leader: LeaderMember, snapshot: EndpointSnapshot): void;
  onTableChanged(dataPlane: DataPlaneMember, fence: Fence, changes: readonly EndpointChange[]): void;
  onReport(dataPlane: DataPlaneMember, report: DataPlaneReport): void;
  onCall(dataPlane: DataPlaneMember, request: Request): void;
  onServed(dataPlane: DataPlaneMember, request: Request, endpoint: Endpoint, running: Running): void;
  onUnknown(dataPlane: DataPlaneMember, request: Request): void;
  onInFlight(sandbox: SandboxId, inFlight: number, limit: number): void;
}

export interface World {
  readonly nowMs: number;
  readonly queue: EventQueue;
  readonly registry: Registry;
  readonly network: Network;
  readonly checks: Checks;
  readonly replicaIds: readonly ReplicaId[];
  readonly workerIds: readonly WorkerId[];
  readonly dataPlaneIds: readonly DataPlaneId[];
  /** The NATS server that a member is connected to. */
  readonly server: (id: string) => string;
  /** Who was elected last, while it lives. */
  readonly leader: LeaderMember | undefined;
  leaderOf(term: number): LeaderMember | undefined;
  replica(id: string): ReplicaMember | undefined;
  worker(id: string): WorkerMember | undefined;
  dataPlane(id: string): DataPlaneMember | undefined;
  /** The truth about a sandbox: who runs it, what its worker says of it, its process. */
  workerOf(sandbox: SandboxId): WorkerMember | undefined;
  status(sandbox: SandboxId): SandboxStatus | undefined;
  running(sandbox: SandboxId): Running | undefined;
}
