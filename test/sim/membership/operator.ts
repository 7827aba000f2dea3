/**
 * Two operators who add, remove and replace replicas at the same time, and a client that uploads artifacts.
 */
import type { ReplicaChange } from '../../../src/api/server/backend.ts';
import type { ControlPlane } from '../../../src/control-plane/control-plane.ts';
import { votersOf } from '../../../src/core/raft/membership.ts';
import { explain, isBatonError } from '../../../src/lib/errors.ts';
import { digest, replicaId } from '../../../src/lib/ids.ts';
import type { Prng } from '../../../src/lib/prng.ts';
import type { SimReplica } from '../members.ts';
import { SimProcess } from '../process.ts';
import type { World } from '../world.ts';
import type { MembershipWitness } from './witness.ts';

/** Short enough to reach a leader before its first commit. */
const LOOK_EVERY_MS = 3;
const ATTEMPT_MS = 6_000;
const REFUSALS = ['conflict', 'not-found', 'unavailable'] as const;

export class Operator {
  running = true;
  /** Killed for good, or never started. */
  readonly dead: Set<string> = new Set();
  readonly #world: World;
  readonly #witness: MembershipWitness;
  readonly #process: SimProcess;
  readonly #hasLostDisk = new Set<SimReplica>();
  #removals = 0;
  #goal: number;

  constructor(world: World, witness: MembershipWitness) {
    this.#world = world;
    this.#witness = witness;
    this.#process = new SimProcess('operator', world.scheduler);
    this.#goal = world.options.replicas;
  }

  /** Resolves once `running` is false and every request has ended. */
  async run(): Promise<void> {
    const { random } = this.#world;
    void this.#upload(random.fork('uploads'));
    await Promise.all([1, 2].map((i) => this.#operate(random.fork(`operator/${i}`))));
  }

  #sleep(ms: number): Promise<undefined> {
    return new Promise((resolve) => void this.#process.clock.after(ms, () => resolve(undefined)));
  }

  get members(): SimReplica[] {
    this.#witness.observeAll();
    const members = this.#witness.committed?.members ?? this.#world.replicas;
    return this.#world.replicas.filter((replica) => members.some(({ id }) => id === replica.id));
  }

  async #operate(random: Prng): Promise<void> {
    const pick = <T>(list: readonly T[]): T | undefined => list[random.below(Math.max(1, list.length))];
    for (await this.#sleep(random.below(900)); this.running; await this.#sleep(random.below(900))) {
      const { members } = this;
      if (members.length === this.#goal) this.#goal = pick([1, 3, 3, 5, 5]) ?? 3;
      const victim = members.find(({ id }) => this.dead.has(id)) ?? pick(members);
      const gone = pick(this.#witness.committed?.removed ?? []);
      const roll = random.below(10);
      if (victim === undefined) continue;
      if (roll === 0 && gone !== undefined) await this.#addAgain(gone);
      else if (roll <= 2 && this.mayLose(victim)) await this.#replace(victim, random);
      else if (members.length < this.#goal) await this.#add(random);
      else if ((await this.remove(victim.id)) && random.below(2) === 0) this.#kill(victim);
    }
  }

  async #add(random: Prng): Promise<void> {
    const world = this.#world;
    // Its file lists the present members, the founders, or nobody else.
    const lists = [this.members.map(({ id }) => id), world.replicas[0]?.listed ?? [], []];
    const replica = world.addReplica(lists[Math.max(0, random.below(5) - 2)] ?? []);
    if (random.below(8) === 0) this.#kill(replica);
    else world.startReplica(replica);
    await this.#requestAdd(replica.id);
  }

  /** True: the replica is a learner at least. */
  #requestAdd(id: string): Promise<boolean> {
    const address = { id: replicaId(id), grpc: `${id}:1`, http: id };
    return this.#request(`add ${id}`, async ({ replicas }) => {
      const change = await replicas.add(address);
      return { ...change, done: this.members.some((member) => member.id === id) };
    });
  }

  async #addAgain(id: string): Promise<void> {
    if (await this.#requestAdd(id)) this.#world.violation(`membership safety: ${id} was added again`);
  }

  async #replace(victim: SimReplica, random: Prng): Promise<void> {
    this.#kill(victim);
    if (random.below(2) === 0) await this.#add(random);
    if (await this.remove(victim.id)) this.#witness.count('dead-removed');
  }

  #kill({ id, process }: SimReplica): void {
    this.#world.tell(`${id} is gone for good`);
    process?.kill();
    this.#world.holdDown([...this.dead.add(id)]);
  }

  async remove(id: string): Promise<boolean> {
    this.#removals++;
    const isDone = await this.#request(`remove ${id}`, ({ replicas }) => replicas.remove(replicaId(id)));
    this.#removals--;
    return isDone;
  }

  /** Asks whoever has the role of the leader, until the change is done or refused. */
  async #request(text: string, ask: (leader: ControlPlane) => Promise<ReplicaChange>): Promise<boolean> {
    this.#world.tell(text);
    for (; this.#world.violations.length === 0; await this.#sleep(LOOK_EVERY_MS)) {
      const { controlPlane, process } = this.#elected() ?? {};
      if (controlPlane === undefined || process === undefined) continue;
      const lost = new Promise<undefined>((resolve) => process.onExit(() => resolve(undefined)));
      try {
        if ((await Promise.race([ask(controlPlane), lost, this.#sleep(ATTEMPT_MS)]))?.done === true)
          return true;
      } catch (error) {
        if (isBatonError(error, 'not-leader')) continue;
        this.#world.tell(`${text}: ${explain(error)}`);
        if (!REFUSALS.some((code) => isBatonError(error, code))) throw error;
        this.#witness.count('refused');
        return false;
      }
    }
    return false;
  }

  #elected(): SimReplica | undefined {
    return this.#world.replicas.find(
      ({ process, controlPlane }) =>
        process?.alive === true &&
        !process.paused &&
        controlPlane?.isReady() === true &&
        controlPlane.raft().role === 'leader',
    );
  }

  /**
   * Whether a majority with votes remains without this replica, also after the changes that are under way.
   */
  mayLose(replica: SimReplica): boolean {
    const { replicas } = this.#world;
    const status = this.#world.leader()?.controlPlane?.raft();
    if (status === undefined || status.membership.index > status.commit || this.dead.has(replica.id))
      return false;
    if (replicas.some(({ disk }) => disk.log.term > status.term)) return false;
    const isImpaired = (one: SimReplica): boolean =>
      one.disk.isRotten ||
      (this.#hasLostDisk.has(one) && one.disk.log.identity?.voter !== true) ||
      (this.dead.has(one.id) && one.process !== undefined);
    return (
      !this.members.some(isImpaired) && votersOf(status.membership).length >= (this.#removals > 0 ? 4 : 3)
    );
  }

  losesDisk(replica: SimReplica): void {
    this.#hasLostDisk.add(replica);
    this.#witness.losesDisk(replica);
  }

  async #upload(random: Prng): Promise<void> {
    for (let i = 1; this.running; i++) {
      await this.#sleep(random.below(500));
      const artifact = digest(i.toString(16).padStart(64, '0'));
      const content = (async function* () {
        yield await Promise.resolve(new Uint8Array(1));
      })();
      void this.#world
        .leader()
        ?.controlPlane?.uploadArtifact(content, artifact)
        .then(
          () => this.#witness.acknowledged(artifact),
          () => undefined,
        );
    }
  }
}
