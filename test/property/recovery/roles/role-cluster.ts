/**
 * The production roles (ControlPlane, Worker, DataPlane) in the simulator's world, as the stage of a history:
 * with promises, bytes, disks and a bus of subjects.
 */
import type { Cordon } from '../../../../src/core/model/messages/command.ts';
import type { FunctionRecord } from '../../../../src/core/model/function.ts';
import {
  digest,
  type DataPlaneId,
  type FunctionName,
  type ReplicaId,
  type WorkerId,
} from '../../../../src/lib/ids.ts';
import { prng } from '../../../../src/lib/prng.ts';
import { controlPlaneDefaults } from '../../../../src/control-plane/config.ts';
import { drawOptions, type SimOptions } from '../../../sim/options.ts';
import { Oracles } from '../../../sim/oracles.ts';
import type { SimDataPlane, SimReplica, SimWorker } from '../../../sim/members.ts';
import { CRASH } from '../../../sim/tasks/witness.ts';
import { World } from '../../../sim/world.ts';
import { Network } from '../network.ts';
import type { ClusterState } from '../checks/agreement.ts';
import { Mutations } from '../checks/client-mutations.ts';
import type { DeployOptions, RouteChange } from '../model/registrar.ts';
import type { Request } from '../request.ts';
import {
  membersOf,
  REPLICAS,
  serverOf,
  type ClusterSize,
  type Departure,
  type TestCluster,
} from '../test-cluster.ts';
import { Specs, type SpecKnobs } from '../histories/function-specs.ts';
import { RoutingChecks } from '../checks/routing.ts';
import { ApiRegistrar } from './api-registrar.ts';
import { Callers } from './callers.ts';
import { Committed } from './committed-log.ts';
import { TableChecks } from './table-checks.ts';
import { clusterStateOf } from './role-cluster-state.ts';
import { streamOf } from './message-kinds.ts';
import { BusChecks } from './bus-checks.ts';

/** A leader is there by then, when a majority is. */
const ELECTED_MS = 10_000;
const HANDED_OVER_MS = 1_000;
const CUT_OFF_MS = 1_000;
const SAMPLE_MS = 100;
const START_MS = 30;

function optionsOf(random: number, { workers, dataPlanes }: ClusterSize): SimOptions {
  const { electionTimeoutMs, heartbeatMs, tickMs, probeMs, advisories, snapshotEvery } = controlPlaneDefaults;
  return {
    ...drawOptions(random),
    replicas: REPLICAS,
    workers,
    dataPlanes,
    functions: 0,
    registrars: 0,
    startMs: START_MS,
    schedule: [],
    timing: {
      electionTimeoutMs,
      heartbeatMs,
      tickMs,
      probeMs,
      advisories,
      snapshotEvery,
      driftPerMille: 2,
    },
    lyingDisks: false,
  };
}

export class RoleCluster implements TestCluster<Promise<void>> {
  readonly world: World;
  readonly oracles: Oracles;
  readonly network: Network;
  readonly committed: Committed;
  readonly registrar: ApiRegistrar;
  readonly callers: Callers;
  readonly busChecks: BusChecks;
  readonly traffic: RoutingChecks;
  readonly replicaIds: readonly ReplicaId[];
  readonly workerIds: readonly WorkerId[];
  readonly dataPlaneIds: readonly DataPlaneId[];
  readonly #specs = new Specs();

  private constructor(random: number, size: ClusterSize) {
    this.world = new World(optionsOf(random, size), 'd');
    this.world.sandboxes.answers.leastMs = 5;
    this.world.sandboxes.answers.spreadMs = 150;
    this.oracles = new Oracles(this.world);
    this.network = new Network(this.world.scheduler, prng(random).fork('network'));
    this.committed = new Committed(this.world);
    this.world.sandboxes.limitOf = (version) => this.#specs.limitOf(version);
    const mutations = new Mutations();
    this.traffic = new RoutingChecks(this.committed.registry, mutations);
    this.busChecks = new BusChecks(this.world, this.committed, this.traffic);
    this.registrar = new ApiRegistrar(this.world, this.committed, this.busChecks, mutations);
    this.callers = new Callers(this.world, this.busChecks, this.committed, this.traffic);
    ({
      replicaIds: this.replicaIds,
      workerIds: this.workerIds,
      dataPlaneIds: this.dataPlaneIds,
    } = membersOf(size));
    this.world.network.fateOf = (from, to, subject) =>
      this.network.fate(from, to, streamOf(from, to, subject));
    this.world.network.serverOf = (id) => serverOf(size, id);
    this.world.reaches = (from, to) => this.network.reaches(from, to);
  }

  /** With a leader. */
  static async start(random: number, size: ClusterSize): Promise<RoleCluster> {
    const cluster = new RoleCluster(random, size);
    const { world } = cluster;
    await world.bootstrap();
    const artifact = { digest: digest('a'.repeat(64)), bytes: 1 };
    for (const { disk } of world.replicas) disk.artifacts.set(artifact.digest, artifact);
    cluster.#startAll();
    const tableChecks = new TableChecks(world, cluster.busChecks);
    const sample = (): void => {
      cluster.oracles.sample();
      tableChecks.sample();
      world.scheduler.after(SAMPLE_MS, sample);
    };
    sample();
    await cluster.#until(ELECTED_MS, () => cluster.leader !== undefined);
    return cluster;
  }

  get nowMs(): number {
    return this.world.nowMs;
  }

  get failovers(): number {
    return Math.max(0, this.busChecks.leaders - 1);
  }

  get startedCount(): number {
    return this.world.sandboxes.started.size;
  }

  async run(ms: number): Promise<void> {
    await this.#until(ms, () => false);
  }

  /** False: not in time. @throws Error with the promise that was broken meanwhile */
  async #until(ms: number, isSo: () => boolean): Promise<boolean> {
    const { scheduler, violations } = this.world;
    await scheduler.runUntil(this.nowMs + ms, () => violations.length > 0 || isSo());
    const [broken] = violations;
    if (broken !== undefined) throw new Error(`at ${broken.replace(':', ' s:')}`);
    return isSo();
  }

  endFaults(): void {
    this.network.healAll();
    this.world.network.setAway(false);
    for (const worker of this.world.workers) worker.failingStarts = 0;
    this.wakeZombies();
    this.#startAll();
  }

  #startAll(): void {
    for (const id of this.replicaIds) this.startReplica(id);
    for (const id of this.workerIds) this.startWorker(id);
    for (const id of this.dataPlaneIds) this.startDataPlane(id);
  }

  functions(): readonly FunctionRecord[] {
    this.committed.catchUp();
    return this.committed.registry.list();
  }

  clusterState(): ClusterState {
    return clusterStateOf(this);
  }

  // ---- leaders --------------------------------------------------------------------------------------------

  /** Of those who take themselves for it, whoever was elected last. */
  get leader(): SimReplica | undefined {
    let last: SimReplica | undefined;
    for (const replica of this.world.alive(this.world.replicas)) {
      const { process, controlPlane } = replica;
      if (process?.paused === true || controlPlane?.isReady() !== true) continue;
      if (controlPlane.leader().kind === 'self' && termOf(replica) > termOf(last)) last = replica;
    }
    return last;
  }

  async failOver(how: Departure, leaderlessMs: number): Promise<void> {
    const old = this.leader;
    const before = Math.max(termOf(old), this.busChecks.fence.term);
    for (const id of this.replicaIds) {
      this.startReplica(id);
      this.network.heal(id);
      for (const other of this.replicaIds) this.network.join(id, other);
    }
    if (old !== undefined) this.#depart(old, how);
    if (leaderlessMs > 0 && how !== 'handed over') {
      this.network.silenceRaft(leaderlessMs);
      await this.run(leaderlessMs);
    }
    const isThere = (): boolean => termOf(this.leader) > before;
    // A transfer gives up when its messages are lost; whoever stops a replica stops it all the same.
    if (how === 'handed over' && !(await this.#until(HANDED_OVER_MS, isThere))) old?.process?.kill();
    await this.#until(ELECTED_MS, isThere);
    if (old !== undefined) this.world.startReplica(old);
  }

  #depart(old: SimReplica, how: Departure): void {
    this.world.tell(`${old.id}, the leader, is ${how}`);
    if (how === 'dead') return old.process?.kill();
    if (how === 'frozen') return old.process?.pause();
    if (how === 'handed over') return void old.controlPlane?.transferLeadership('').catch(() => undefined);
    const others = this.replicaIds.filter((id) => id !== old.id);
    for (const other of others) {
      this.network.part(old.id, other);
      this.network.part(other, old.id);
    }
    this.world.scheduler.after(CUT_OFF_MS, () => {
      for (const other of others) this.network.join(old.id, other);
    });
  }

  #replica(id: ReplicaId): SimReplica {
    return found(this.world.replicas, id);
  }

  startReplica(id: ReplicaId): void {
    const replica = this.#replica(id);
    replica.process?.resume();
    this.world.startReplica(replica);
  }

  killReplica(id: ReplicaId, how: 'dead' | 'frozen'): void {
    const { process } = this.#replica(id);
    this.world.tell(`${id} is ${how}`);
    if (how === 'dead') process?.kill();
    else process?.pause();
  }

  restartControlPlane(afterMs: number): void {
    for (const id of this.replicaIds) this.killReplica(id, 'dead');
    this.world.scheduler.after(afterMs, () => {
      for (const id of this.replicaIds) this.startReplica(id);
    });
  }

  wakeZombies(): void {
    for (const { process } of this.world.replicas) process?.resume();
  }

  leaderLosesBus(ms: number): void {
    const { leader } = this;
    if (leader?.process !== undefined) this.world.network.disconnect(leader.process, ms, leader.bus);
  }

  blackOut(ms: number): void {
    this.network.busAway();
    this.world.network.setAway(true);
    this.world.scheduler.after(ms, () => {
      if (this.network.busBack()) this.world.network.setAway(false);
    });
  }

  // ---- members --------------------------------------------------------------------------------------------

  #worker(id: WorkerId): SimWorker {
    return found(this.world.workers, id);
  }

  #dataPlane(id: DataPlaneId): SimDataPlane {
    return found(this.world.planes, id);
  }

  startWorker(id: WorkerId): void {
    this.world.startWorker(this.#worker(id));
  }

  killWorker(id: WorkerId): void {
    this.world.tell(`kill ${id}`);
    this.#worker(id).process?.kill();
  }

  startDataPlane(id: DataPlaneId): void {
    const plane = this.#dataPlane(id);
    if (plane.process?.alive === true) return;
    this.busChecks.onStarted(id);
    this.world.startPlane(plane);
  }

  killDataPlane(id: DataPlaneId): void {
    this.world.tell(`kill ${id}`);
    this.#dataPlane(id).process?.kill();
  }

  crashSandbox(which: number): void {
    const all = this.world
      .alive(this.world.workers)
      .flatMap(({ worker, driver }) =>
        (worker?.sandboxes ?? [])
          .filter(({ state }) => state !== 'starting')
          .map(({ id }) => ({ driver, id })),
      );
    const struck = all[which % all.length];
    struck?.driver?.crash(struck.id, CRASH);
  }

  failStarts(id: WorkerId, times: number): void {
    const worker = this.#worker(id);
    if (worker.process?.alive === true) worker.failingStarts = times;
  }

  // ---- what users do --------------------------------------------------------------------------------------

  deploy(name: FunctionName, knobs: SpecKnobs, how: DeployOptions): void {
    this.registrar.deploy(name, this.#specs.next(name, knobs), how);
  }

  route(name: FunctionName, change: RouteChange, insists: boolean): void {
    this.registrar.route(name, change, insists);
  }

  delete(name: FunctionName, insists: boolean): void {
    this.registrar.delete(name, insists);
  }

  cordon(worker: WorkerId, cordon: Cordon): void {
    if (worker !== this.workerIds[0]) this.registrar.cordon(worker, cordon);
  }

  call(address: string, dataPlane: DataPlaneId): Request | undefined {
    return this.callers.call(address, this.#dataPlane(dataPlane));
  }
}

const termOf = (replica: SimReplica | undefined): number => replica?.controlPlane?.raft().term ?? 0;

function found<T extends { readonly id: string }>(list: readonly T[], id: string): T {
  const one = list.find((member) => member.id === id);
  if (one === undefined) throw new Error(`there is no ${id}`);
  return one;
}
