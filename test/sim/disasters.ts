/**
 * Faults that replace the replicas' log while workers and data planes keep their state. They break Raft's own
 * guarantees, so they run apart from the nemesis and its oracles. Throughout, a request must get its own
 * function's answer or an error; afterwards, the cluster must serve.
 *
 * The faults are a restore, two recoveries, a snapshot, unequal copies and another cluster name.
 */
import { divergence } from '../../chaos/verifiers/convergence.ts';
import { writtenToWire } from '../../src/api/resources/documents/document.ts';
import { consistencyProblems } from '../../src/api/resources/problems/health.ts';
import type { ControlPlane } from '../../src/control-plane/control-plane.ts';
import { recoverStore } from '../../src/control-plane/raft/recovery.ts';
import type { BackupEntry } from '../../src/core/model/metadata.ts';
import { ROOT } from '../../src/core/model/cluster/token.ts';
import { majorityOf } from '../../src/core/raft/membership.ts';
import { explain } from '../../src/lib/errors.ts';
import { clusterId, replicaId } from '../../src/lib/ids.ts';
import type { Prng } from '../../src/lib/prng.ts';
import type { SaveBatch } from '../../src/ports/log-store.ts';
import { ARTIFACT } from './clients.ts';
import type { SimDataPlane, SimReplica } from './members.ts';
import { drawOptions } from './options.ts';
import { shuffled } from './shuffled.ts';
import type { SimAnswer } from './sim-http.ts';
import type { SimReply } from './sim-sandboxes.ts';
import { World } from './world.ts';

export type Disaster =
  | 'restore-in-a-higher-term'
  | 'restore-in-the-same-term'
  | 'recover-twice'
  | 'directory-put-back'
  | 'another-cluster-name'
  | 'recover-from-unequal-copies'
  | 'unequal-directories-put-back';

export const DISASTERS: Readonly<Record<Disaster, (run: Run) => Promise<void>>> = {
  /** The new cluster is in a higher term when the others first receive its beacons. */
  'restore-in-a-higher-term': (run) => run.restore(2),
  'restore-in-the-same-term': (run) => run.restore(0),
  'recover-twice': async (run) => {
    await run.putBack(2);
    await run.deploy('delta');
    await run.deploy('beta');
    await run.putBack(2);
  },
  'directory-put-back': (run) => run.putBack(1),
  'another-cluster-name': (run) => run.rename(),
  'recover-from-unequal-copies': (run) => run.recoverUnequal(),
  'unequal-directories-put-back': (run) => run.putBackUnequal(),
};

const NAMES = ['alpha', 'beta', 'gamma', 'delta', 'epsilon'];
const PATIENCE_MS = 20_000;

export class Run {
  readonly world: World;
  readonly #random: Prng;
  /** The version that serves each function, according to the log in force. */
  #versions = new Map<string, string>();
  #copy: { readonly log: SaveBatch; readonly versions: ReadonlyMap<string, string> } | undefined;
  #requests = 0;

  constructor(seed: number) {
    this.world = new World(drawOptions(seed));
    this.#random = this.world.random.fork('disaster');
  }

  /** A cluster under load, whose log has changed since a copy of it was taken. */
  async prepare(elections?: number): Promise<void> {
    const { world } = this;
    await this.#startReplicas(undefined, 1);
    this.#startOthers();
    this.#keepCalling();
    for (const name of ['alpha', 'beta', 'gamma']) await this.deploy(name);
    this.#copy = { log: await this.#leadersLog(), versions: new Map(this.#versions) };
    for (let kills = elections ?? this.#random.below(3); kills > 0; kills--) await this.#killLeader();
    await this.deploy('delta');
    await this.deploy('beta');
    await this.#retry(({ service }, requestId) =>
      service?.call('deleteFunction', { name: 'alpha', requestId, ifGeneration: undefined }, false),
    );
    this.#versions.delete('alpha');
    await this.#within('the cluster to serve', () => this.#unserved());
    // These miss the disaster, and return with all their state.
    for (const [member] of [world.workers, world.planes].map((all) => all.slice(1)))
      if (member !== undefined && this.#random.below(2) === 0) this.#cut(member.id);
  }

  /**
   * Assigns the log indexes again that lost revisions had, and demands right answers from every data plane.
   */
  async check(): Promise<void> {
    await this.deploy('epsilon');
    await this.deploy('beta');
    this.world.network.heal();
    await this.#within('the cluster to serve', () => this.#unserved());
    await this.#within('old sandboxes to stop', () => Promise.resolve(this.#divergence()));
  }

  /** Every replica gets the copy. With a higher epoch, that is `baton recover --force`. */
  async putBack(epoch: number): Promise<void> {
    this.#versions = new Map(this.#copy?.versions);
    await this.#startReplicas(this.#copy?.log, epoch);
    if (this.#random.below(3) === 0) this.#restartOthers();
  }

  /**
   * A majority is recovered, but one of them from a later copy. There is no leader until that one has the
   * same copy.
   */
  async recoverUnequal(): Promise<void> {
    const { world } = this;
    world.hasUnequalCopies = true;
    const later = await this.#leadersLog();
    const majority = shuffled(world.replicas, this.#random).slice(0, majorityOf(world.replicas.length));
    const odd = majority.slice(0, 1);
    this.#versions = new Map(this.#copy?.versions);
    this.#empty(world.replicas);
    await this.#recover(odd, later);
    await this.#recover(majority.slice(1), this.#copy?.log);
    this.#start(world.replicas);
    if (await world.scheduler.runUntil(world.nowMs + 3_000, () => world.leader() !== undefined))
      throw new Error('replicas from unequal copies have elected a leader');
    await this.#statusNames('no majority');
    this.#empty(odd);
    await this.#recover(odd, this.#copy?.log);
    this.#start(odd);
    await this.#untilEqual();
  }

  /** One replica gets a later copy than the others, and starts when they have assigned its indexes again. */
  async putBackUnequal(repeatsTerms?: boolean): Promise<void> {
    const { world } = this;
    world.hasUnequalCopies = true;
    const later = await this.#leadersLog();
    const [odd, ...others] = shuffled(world.replicas, this.#random) as [SimReplica, ...SimReplica[]];
    this.#versions = new Map(this.#copy?.versions);
    this.#empty(world.replicas);
    await world.bootstrap(later, 1, [odd]);
    await world.bootstrap(this.#copy?.log, 1, others);
    // Without their reports, the replicas also use the same terms again.
    if (repeatsTerms ?? this.#random.below(2) === 0)
      for (const { id } of [...world.workers, ...world.planes]) this.#cut(id);
    this.#start(others);
    for (let left = 1 + this.#random.below(6); left > 0; left--) await this.deploy('gamma');
    this.#start([odd]);
    await this.#statusNames(odd.id);
    for (const { id } of [odd, ...others]) {
      const { controlPlane } = await this.#leader();
      await this.#done(Promise.allSettled([controlPlane?.transferLeadership(replicaId(id))]));
      if ((await this.#leader()) === odd) throw new Error('the minority leads');
    }
    world.network.heal();
    this.#empty([odd]);
    this.#start([odd]);
    await this.#untilEqual();
  }

  /**
   * A backup, a new bootstrap that has been through `moreTerms` more terms than the old cluster, and a
   * restore.
   */
  async restore(moreTerms: number): Promise<void> {
    const { controlPlane, disk } = await this.#leader();
    const entries = await this.#done(backupOf(controlPlane));
    const hardState = { term: disk.log.term - 1 + moreTerms, vote: '', commit: 0 };
    await this.#startReplicas({ hardState, entries: [], snapshot: undefined }, 1);
    for (const entry of entries)
      if (entry.kind === 'create-token' || entry.kind === 'restore-revision')
        await this.#retry((leader, nonce) =>
          leader.controlPlane?.backups.restore({ ...entry, requestId: { base: 0, nonce } }, ROOT),
        );
  }

  async rename(): Promise<void> {
    this.world.cluster = clusterId('renamed');
    this.#versions.clear();
    this.#restartOthers();
    await this.#startReplicas(undefined, 1);
  }

  /**
   * Each deployment has a version of its own. Functions with a concurrency limit make data planes forward
   * requests.
   */
  async deploy(name: string): Promise<void> {
    const version = `${name} ${++this.#requests}`;
    const keys = { env: { VERSION: version }, min: 1, concurrency: name.length % 2, queueTimeoutMs: 3_000 };
    const document = writtenToWire({ name, artifact: ARTIFACT, entry: 'index.mjs', ...keys });
    await this.#retry(({ service }, requestId) =>
      service?.call(
        'putFunction',
        { function: document, requestId, ifGeneration: undefined, trial: false },
        false,
      ),
    );
    this.#versions.set(name, version);
  }

  async #leadersLog(): Promise<SaveBatch> {
    const { world } = this;
    const { disk } = await this.#leader();
    // Followers can commit an entry before the leader's own write is durable.
    await world.scheduler.runUntil(world.nowMs + PATIENCE_MS, () => disk.unsettled.length === 0);
    const { term, commit, snapshot, entries } = disk.log;
    return { hardState: { term, vote: '', commit }, snapshot, entries };
  }

  async #startReplicas(log: SaveBatch | undefined, epoch: number): Promise<void> {
    this.#empty(this.world.replicas);
    await this.world.bootstrap(log, epoch);
    this.#start(this.world.replicas);
    await this.#leader();
  }

  #empty(replicas: readonly SimReplica[]): void {
    for (const { process, disk } of replicas) {
      process?.kill();
      disk.wipe();
      disk.drive.held = false;
    }
  }

  #start(replicas: readonly SimReplica[]): void {
    for (const replica of replicas) {
      replica.disk.artifacts.set(ARTIFACT, { digest: ARTIFACT, bytes: 1 });
      this.world.startReplica(replica);
    }
  }

  async #recover(replicas: readonly SimReplica[], log: SaveBatch | undefined): Promise<void> {
    const { world } = this;
    await world.bootstrap(log, 1, replicas);
    const members = world.replicas.map(({ id }) => ({ id: replicaId(id), grpc: '', http: '' }));
    for (const replica of replicas) {
      const config = { cluster: world.cluster, replica: replicaId(replica.id), members, dataDir: 'data' };
      const store = world.offlineStore(replica);
      await this.#done(recoverStore(store, config, false).finally(() => store.close()));
    }
  }

  /** Whichever replica the operator asks. */
  async #statusNames(minority: string): Promise<void> {
    for (const { id, service } of this.world.replicas)
      await this.#within(`the status of ${id} to name ${minority}`, async () => {
        await this.world.scheduler.runUntil(this.world.nowMs + 100);
        const reply = service?.call('getStatus', { brief: true }, false).catch(() => undefined);
        const status = reply && (await this.#done(reply));
        const named = status && consistencyProblems(status).map(({ subject }) => subject ?? 'no majority');
        return named?.join() === minority ? undefined : `it names ${named?.join() || 'nothing'}`;
      });
  }

  async #untilEqual(): Promise<void> {
    await this.#within('the repair', async () => {
      const hash = (await this.#leader()).controlPlane?.stateHash();
      const isWell = ({ controlPlane: one }: SimReplica): boolean =>
        one?.isReady() === true &&
        one.raft().voter &&
        one.raft().diverged.length === 0 &&
        one.stateHash() === hash;
      return this.world.replicas.find((one) => !isWell(one))?.id;
    });
  }

  #startOthers(): void {
    for (const worker of this.world.workers) this.world.startWorker(worker);
    for (const plane of this.world.planes) this.world.startPlane(plane);
  }

  #restartOthers(): void {
    for (const { process } of [...this.world.workers, ...this.world.planes]) process?.kill();
    this.#startOthers();
  }

  #cut(id: string): void {
    for (const replica of this.world.replicas) {
      this.world.network.cut(id, replica.id);
      this.world.network.cut(replica.id, id);
    }
  }

  async #killLeader(): Promise<void> {
    const leader = await this.#leader();
    leader.process?.kill();
    this.world.startReplica(leader);
  }

  async #leader(): Promise<SimReplica> {
    const { world } = this;
    await world.scheduler.runUntil(world.nowMs + PATIENCE_MS, () => world.leader() !== undefined);
    const leader = world.leader();
    if (leader === undefined) throw new Error('no leader');
    return leader;
  }

  async #done<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    void Promise.allSettled([promise]).then(() => (isDone = true));
    if (await this.world.scheduler.runUntil(this.world.nowMs + PATIENCE_MS, () => isDone)) return promise;
    throw new Error('a call hangs');
  }

  /** Retries as a client does: the leader may step down to skip a term. */
  async #retry(call: (leader: SimReplica, requestId: string) => Promise<unknown> | undefined): Promise<void> {
    const requestId = `0-request${++this.#requests}`;
    await this.#within('a change', async () => {
      const sent = call(await this.#leader(), requestId) ?? Promise.reject(new Error('not started'));
      return this.#done(sent).then(() => undefined, explain);
    });
  }

  /** @param problem resolves with undefined once there is none */
  async #within(what: string, problem: () => Promise<string | undefined>): Promise<void> {
    const { world } = this;
    const deadlineMs = world.nowMs + PATIENCE_MS;
    for (let found = await problem(); found !== undefined; found = await problem()) {
      if (world.nowMs > deadlineMs) throw new Error(`waited in vain for ${what}: ${found}`);
      await world.scheduler.runUntil(world.nowMs + 200);
    }
  }

  #keepCalling(): void {
    const [name = ''] = shuffled(NAMES, this.#random);
    const [plane] = shuffled(this.world.planes, this.#random);
    if (plane !== undefined) void this.call(name, plane);
    this.world.scheduler.after(25, () => this.#keepCalling());
  }

  /** Resolves with the version that answered, or with the status of an error. */
  async call(name: string, { front }: SimDataPlane): Promise<string> {
    const { status, body } = await new Promise<Pick<SimAnswer, 'status' | 'body'>>((resolve) => {
      if (!front.send(`/function/${name}`, [], resolve)) resolve({ status: 0, body: '' });
    });
    if (status !== 200) return String(status);
    const reply = JSON.parse(body) as SimReply;
    if (reply.name !== name) this.world.violation(`R7: ${name} was answered by ${reply.sandbox}`);
    return reply.version;
  }

  async #unserved(): Promise<string | undefined> {
    for (const plane of this.world.planes)
      for (const name of NAMES) {
        const [answer, expected] = [
          await this.#done(this.call(name, plane)),
          this.#versions.get(name) ?? '404',
        ];
        if (answer !== expected) return `${name} answers ${answer} through ${plane.id}, not ${expected}`;
      }
    return undefined;
  }

  #divergence(): string | undefined {
    const { world } = this;
    const leader = world.leader()?.controlPlane?.leading();
    if (leader === undefined) return 'no leader';
    const orphan = leader.sandboxes().find((sandbox) => sandbox.function === '');
    if (orphan !== undefined) return `${orphan.id} still runs`;
    return divergence({
      leader: leader.sandboxes(),
      workers: world.workers
        .flatMap(({ worker }) => worker?.sandboxes ?? [])
        .flatMap(({ id, state }) => (state === 'ready' ? [id] : [])),
      dataPlanes: new Map(
        world.planes.map(({ id, plane }) => [id, (plane?.endpoints ?? []).map(({ sandbox }) => sandbox)]),
      ),
      scales: [],
    });
  }
}

async function backupOf(leader: ControlPlane | undefined): Promise<BackupEntry[]> {
  const entries: BackupEntry[] = [];
  for await (const part of leader?.backups.read(0) ?? []) if (part.kind !== 'artifact') entries.push(part);
  return entries;
}

/** @returns the world after the run, with its violations and the warnings that its processes logged */
export async function simulateDisaster(disaster: Disaster, seed: number): Promise<World> {
  const run = new Run(seed);
  try {
    await run.prepare();
    run.world.tell(disaster);
    await DISASTERS[disaster](run);
    await run.check();
  } catch (error) {
    run.world.violation(explain(error));
  }
  return run.world;
}
