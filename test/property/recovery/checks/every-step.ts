/**
 * The recovery properties that must hold at every moment of a history (../recovery.test.ts defines all ten):
 *
 *   - R2: No ready sandbox ends, and no endpoint is withdrawn, because a leader does not know it yet.
 *   - R3: A create command starts at most one sandbox.
 *   - R4: A process that has seen a newer leader obeys no older one.
 *   - R5: An acknowledged registration is kept.
 *   - R7: No request reaches a sandbox of another function or revision.
 *   - R8: Once a change of routes is answered, later requests follow the new routes.
 *
 * The processes of the model cluster call a method of `StepChecks` at each event that could break one: a
 * command that is sent or applied, a change of an endpoint table, a request that is served. A violation
 * throws at once, with the virtual time. The class also checks concurrency limits and their owners, paused
 * sandboxes, and drained workers.
 */
import type {
  EndpointBatch,
  EndpointChange,
  EndpointSnapshot,
} from '../../../../src/core/model/messages/broadcast.ts';
import type { CommandEnvelope, CreateSandbox } from '../../../../src/core/model/messages/command.ts';
import { compareFence, NO_FENCE, type Fence } from '../../../../src/core/model/fence.ts';
import type { DataPlaneReport } from '../../../../src/core/model/messages/data-plane-report.ts';
import type { MetadataCommand } from '../../../../src/core/model/metadata.ts';
import { isSameOwner, type Endpoint, type SandboxOwner } from '../../../../src/core/model/sandbox.ts';
import type { ReplicaId, RevisionId, SandboxId, WorkerId } from '../../../../src/lib/ids.ts';
import { versionOf } from '../../../sim/sim-sandboxes.ts';
import {
  incarnationOf,
  type DataPlaneMember,
  type LeaderMember,
  type Running,
  type WorkerMember,
  type Checks,
  type World,
} from '../model/interfaces.ts';
import type { Mutations } from './client-mutations.ts';
import type { Request } from '../request.ts';
import { SUSPICION_MS } from '../model/timing.ts';
import { RoutingChecks } from './routing.ts';

export class StepChecks implements Checks {
  readonly #world: World;
  readonly #traffic: RoutingChecks;
  /**
   * The highest fence that each worker has seen, in whatever incarnation, and each incarnation of a data
   * plane.
   */
  readonly #seen = new Map<WorkerId, Fence>();
  readonly #shown = new WeakMap<DataPlaneMember, Fence>();
  readonly started: Set<SandboxId> = new Set();
  resumes = 0;
  /** Whose requests each sandbox with a concurrency limit has had. */
  readonly #owners = new Map<SandboxId, SandboxOwner>();
  /**
   * Left out of a complete snapshot by a leader to whom their worker was dead by then, however late it comes.
   */
  readonly #omitted = new WeakMap<LeaderMember, Set<SandboxId>>();
  /** Commands that were looked at when they were sent for the first time. */
  readonly #judged = new Set<string>();

  constructor(world: World, mutations: Mutations) {
    this.#world = world;
    this.#traffic = new RoutingChecks(world.registry, mutations);
  }

  broken(promise: string): never {
    throw new Error(`at ${this.#world.nowMs.toFixed(1)} ms: ${promise}`);
  }

  // ---- R3: a create command starts at most one sandbox ----------------------------------------------------

  onStart(sandbox: SandboxId): void {
    if (this.started.has(sandbox)) this.broken(`R3: ${sandbox} is started twice`);
    this.started.add(sandbox);
  }

  // ---- paused sandboxes -----------------------------------------------------------------------------------

  onResume({ sandbox, spec }: CreateSandbox, { create }: Running): void {
    this.onStart(sandbox);
    this.resumes++;
    if (versionOf(spec) !== versionOf(create.spec))
      this.broken(`R7: ${sandbox} resumes ${create.sandbox}, which is of another revision`);
  }

  /**
   * Only a data plane that the leader could not hear has such an endpoint, and with a concurrency limit none
   * has.
   */
  onStale({ id }: DataPlaneMember, { sandbox }: Endpoint, { create }: Running): void {
    if (create.isLimited) this.broken(`PA2: ${id} dispatches to ${sandbox}, which was paused`);
  }

  // ---- R4: nobody obeys an older leader -------------------------------------------------------------------

  onWorkerSees(worker: WorkerId, fence: Fence): void {
    const known = this.#seen.get(worker) ?? NO_FENCE;
    if (compareFence(fence, known) > 0) this.#seen.set(worker, fence);
  }

  onCommandApplied(worker: WorkerMember, { fence, command }: CommandEnvelope): void {
    const seen = this.#seen.get(worker.id) ?? NO_FENCE;
    if (compareFence(fence, seen) < 0)
      this.broken(
        `R4: ${worker.id} applies a ${command.kind} of term ${fence.term} after it saw ${seen.term}`,
      );
  }

  #onTableFence(dataPlane: DataPlaneMember, fence: Fence): void {
    const shown = this.#shown.get(dataPlane) ?? NO_FENCE;
    if (compareFence(fence, shown) < 0)
      this.broken(`R4: ${dataPlane.id} takes in what term ${fence.term} says after it heard ${shown.term}`);
    this.#shown.set(dataPlane, fence);
  }

  // ---- R5: acknowledged registrations are kept ------------------------------------------------------------

  onApplied(replica: ReplicaId, index: number, command: MetadataCommand): void {
    if (!this.#world.registry.onApplied(index, command))
      this.broken(`R5: ${replica} applies another entry ${index} than was committed`);
  }

  onUnknown(dataPlane: DataPlaneMember, request: Request): void {
    if (!this.#traffic.mayBeUnknown(request))
      this.broken(`R5: ${dataPlane.id} does not know ${request.address}, which was acknowledged before`);
  }

  // ---- R2: no sandbox ends because a leader does not know it yet ------------------------------------------

  /**
   * Ready, of a revision that its function has: while it has no traffic, a data plane may follow the routes
   * of before.
   */
  #isWanted(sandbox: SandboxId): boolean {
    const status = this.#world.status(sandbox);
    return status?.state === 'ready' && !status.trial && this.#world.registry.isKept(status.revision);
  }

  onCommandSent(
    leader: LeaderMember,
    worker: WorkerId,
    { incarnation, seq, command }: CommandEnvelope,
  ): void {
    if (command.kind === 'create') return this.#onPlaced(leader, worker, `${incarnation.ms}/${seq}`);
    if (command.kind !== 'drain' && command.kind !== 'kill') return;
    if (leader !== this.#world.leader) return;
    const key = `${leader.fence.term}/${incarnation.ms}/${incarnation.nonce}/${seq}`;
    if (this.#judged.has(key)) return;
    this.#judged.add(key);
    if (command.kind === 'drain') this.#isUnused(leader, command.sandbox);
    if (!this.#isWanted(command.sandbox) || leader.core.isReconstructed) return;
    if (this.#isLimited(command.sandbox)) return;
    this.broken(`R2: term ${leader.fence.term} ends ${command.sandbox} during reconstruction`);
  }

  /** Placement goes where the leader knows that it may; what was sent before it knew is sent again. */
  #onPlaced(leader: LeaderMember, worker: WorkerId, command: string): void {
    const key = `${leader.fence.term}/${worker}/${command}`;
    if (this.#judged.has(key)) return;
    this.#judged.add(key);
    if (leader.core.workers().find(({ id }) => id === worker)?.cordoned === true)
      this.broken(`term ${leader.fence.term} starts a sandbox on ${worker}, which is cordoned`);
  }

  onBatchSent(leader: LeaderMember, batch: EndpointBatch): void {
    if (leader !== this.#world.leader) return;
    for (const change of batch.changes) {
      if (change.kind !== 'withdraw' || !this.#isWanted(change.sandbox)) continue;
      if (this.#isLimited(change.sandbox) || this.#isDeadTo(leader, change.sandbox)) continue;
      if (leader.core.isReconstructed) this.#isReplaced(leader, change.sandbox);
      else this.broken(`R2: term ${leader.fence.term} withdraws ${change.sandbox} during reconstruction`);
    }
  }

  /** Where its worker is drained it goes only once as many as its revision must have are ready without it. */
  #isReplaced(leader: LeaderMember, sandbox: SandboxId): void {
    const status = this.#world.status(sandbox);
    const worker = this.#world.workerOf(sandbox)?.id;
    if (status === undefined || leader.core.workers().find(({ id }) => id === worker)?.draining !== true)
      return;
    const { revision } = status;
    const min = this.#world.registry.minOf(revision);
    const ready = leader.core
      .sandboxes()
      .filter((row) => row.revision === revision && row.state === 'ready').length;
    if (ready < min)
      this.broken(
        `${sandbox} leaves ${worker}, which is drained, and ${ready} of ${min} are ready without it`,
      );
  }

  onSnapshotMade(leader: LeaderMember, { complete, endpoints }: EndpointSnapshot): void {
    if (!complete) return;
    const omitted = this.#omitted.get(leader) ?? new Set();
    const named = new Set(endpoints.map(({ sandbox }) => sandbox));
    for (const worker of this.#world.workerIds)
      for (const sandbox of this.#world.worker(worker)?.core.sandboxes.keys() ?? [])
        if (!named.has(sandbox) && this.#isDeadTo(leader, sandbox)) omitted.add(sandbox);
    this.#omitted.set(leader, omitted);
  }

  /** An endpoint leaves a table by its leader's word about it, not because the leader has not heard of it. */
  onTableChanged(dataPlane: DataPlaneMember, fence: Fence, changes: readonly EndpointChange[]): void {
    if (changes.length > 0) this.#onTableFence(dataPlane, fence);
    const leader = this.#world.leader;
    if (leader === undefined || compareFence(leader.fence, fence) !== 0) return;
    for (const change of changes) {
      if (change.kind !== 'withdraw' || !this.#isWanted(change.sandbox)) continue;
      if (leader.withdrew.has(change.sandbox) || this.#isDeadTo(leader, change.sandbox)) continue;
      if (this.#isLimited(change.sandbox) || this.#omitted.get(leader)?.has(change.sandbox) === true)
        continue;
      this.broken(`R2: ${dataPlane.id} drops ${change.sandbox}, which term ${fence.term} never withdrew`);
    }
  }

  /**
   * The leader has not heard its worker for a suspicion interval, alone or with few others; or nobody
   * subscribes there.
   */
  #isDeadTo(leader: LeaderMember, sandbox: SandboxId): boolean {
    const worker = this.#world.workerOf(sandbox);
    if (worker === undefined) return true;
    const row = leader.core.workers().find(({ id }) => id === worker.id);
    if (row?.state === 'silent') return false;
    const { nowMs } = this.#world;
    const heardMs = leader.heardMs.get(worker.id) ?? Number.NEGATIVE_INFINITY;
    if (row?.state === 'dead' || nowMs - heardMs >= SUSPICION_MS) return true;
    // Back from a silence in which reconstruction ended without it, and still about to say what it has.
    return leader.missed.has(worker.id) && !leader.core.sandboxes().some(({ id }) => id === sandbox);
  }

  /** Its sandboxes are replaced when its owner is gone, at any time (OW2). */
  #isLimited(sandbox: SandboxId): boolean {
    const revision = this.#world.status(sandbox)?.revision;
    return revision !== undefined && this.#limitOf(revision) > 0;
  }

  #limitOf(revision: RevisionId): number {
    return this.#world.registry.revision(revision)?.spec.routing.concurrency ?? 0;
  }

  /** Withdrawal without a lost request: no data plane that the leader can hear uses it any more. */
  #isUnused(leader: LeaderMember, sandbox: SandboxId): void {
    for (const { id, live } of leader.core.dataPlanes()) {
      const dataPlane = this.#world.dataPlane(id);
      if (!live || dataPlane?.table.get(sandbox) === undefined) continue;
      // Of an incarnation that the leader has not heard of yet: it found the endpoint in its file, and will
      // be refused there.
      if (leader.incarnations.get(id) !== dataPlane.incarnation.ms) continue;
      this.broken(`${sandbox} is drained while ${id}, which is live, still dispatches to it`);
    }
  }

  // ---- R7, R8, owners and the limit -----------------------------------------------------------------------

  onReport(dataPlane: DataPlaneMember, report: DataPlaneReport): void {
    this.#traffic.onReport(incarnationOf(dataPlane), report);
  }

  onCall(dataPlane: DataPlaneMember, request: Request): void {
    this.#traffic.onCall(request, incarnationOf(dataPlane));
  }

  onServed(dataPlane: DataPlaneMember, request: Request, endpoint: Endpoint, { create }: Running): void {
    const found = { ...create, version: versionOf(create.spec) };
    const misled = this.#traffic.misled(request, request.chosen?.id, found);
    if (misled !== undefined) this.broken(misled);
    if (create.isLimited) this.#onOwnerServes(dataPlane, endpoint);
  }

  /** Only the data plane that owns a sandbox with a concurrency limit may dispatch to it (OW1). */
  #onOwnerServes({ id, incarnation }: DataPlaneMember, { sandbox, owner }: Endpoint): void {
    const known = this.#owners.get(sandbox) ?? owner;
    if (!isSameOwner(known, { dataPlane: id, incarnation }))
      this.broken(`OW1: ${id} dispatches to ${sandbox}, which ${known?.dataPlane ?? 'nobody'} owns`);
    if (known !== undefined) this.#owners.set(sandbox, known);
  }

  onInFlight(sandbox: SandboxId, inFlight: number, limit: number): void {
    if (limit > 0 && inFlight > limit)
      this.broken(`${sandbox} has ${inFlight} requests in flight, its limit is ${limit}`);
  }
}
