/**
 * The oracles of the simulator: conditions that must hold at every moment, or once everything has settled.
 * Some are checked in log-oracle.ts, message-oracle.ts, sim-disk.ts and the clients.
 *
 *   election safety       there is at most one leader a term, and one vote per replica and term, even after a
 *                         lost disk
 *   log matching          as in the Raft paper, like leader append-only and leader completeness
 *   restart               term, vote and commit index never go back on a disk that was not lost
 *   state-machine safety  all replicas have the same state hash at the same applied index
 *   persist before reply  votes and acknowledgements are on disk before they are sent, and committed entries
 *                         are on a majority of disks
 *   durability            acknowledged data survives a restart, and a damaged directory is never taken for an
 *                         empty one
 *   FENCE                 no lower fence is accepted, by replicas and workers across restarts, and by data
 *                         planes within an incarnation
 *   INVARIANT             at each beacon, the leader's indexes match its tables, and the rules of
 *                         src/core/leader/invariants.ts hold
 *   LEDGER                each waiting caller gets exactly one response
 *   EFFECTS               in long runs and those of hosts, the effects of each request agree with its
 *                         response (effects.ts)
 *   LIN                   the clients' history is linearizable (Wing-Gong/Lowe, per function). A violation is
 *                         drawn as SVG
 *
 * The recovery properties R1, R3 and R5 to R8 (test/property/recovery/recovery.test.ts) are checked too.
 */
import { Agreement } from '../../chaos/verifiers/agreement.ts';
import { divergence } from '../../chaos/verifiers/convergence.ts';
import { FenceWitness } from '../../chaos/verifiers/fence.ts';
import type { RaftMessage } from '../../src/core/raft/types.ts';
import { decodeBeacon } from '../../src/wire/broadcast-codec.ts';
import { decodeDataPlaneMessage } from '../../src/wire/data-plane-codec.ts';
import { decodeRaftMessage } from '../../src/wire/raft-codec.ts';
import { senderOf } from '../../src/wire/subjects.ts';
import { Connections } from './connections.ts';
import { LogOracle } from './log-oracle.ts';
import { MessageOracle } from './message-oracle.ts';
import type { SimProcess } from './process.ts';
import type { SimReplica } from './members.ts';
import type { World } from './world.ts';

type Kind = 'raft' | 'beacon' | 'report' | 'other';

const KINDS = ['raft', 'beacon', 'report'] as const;
const kindOf = (subject: string): Kind => KINDS.find((kind) => subject.includes(`.${kind}.`)) ?? 'other';

export class Oracles {
  readonly #world: World;
  readonly #agreement: Agreement;
  readonly #connections: Connections;
  readonly #log: LogOracle;
  readonly #messages: MessageOracle;
  readonly #fences: FenceWitness;
  /** By subject: what is said on it. */
  readonly #kinds = new Map<string, Kind>();
  /** By process: the index whose state was looked at last. */
  readonly #applied = new WeakMap<SimProcess, number>();
  #maxTerm = 0;
  onWrite: (replica: SimReplica) => void = () => undefined;
  onRaft: (sender: SimReplica, message: RaftMessage) => void = () => undefined;

  constructor(world: World) {
    this.#world = world;
    this.#agreement = new Agreement((what) => world.violation(what));
    this.#connections = new Connections(world);
    this.#log = new LogOracle(world);
    this.#messages = new MessageOracle(world, this.#log);
    this.#fences = new FenceWitness((what) => world.violation(`FENCE: ${what}`));
    world.onNewReplica = (replica) => this.#log.watch(replica);
    this.#log.onWrite = (replica) => this.onWrite(replica);
    world.onDiskLost = (replica) => this.#log.forget(replica);
    world.network.onMessage = (from, subject, payload) => this.#onMessage(from, subject, payload);
  }

  /** Terms in which somebody led. */
  get leaderChanges(): number {
    return this.#agreement.leaders.size - 1;
  }

  get maxTerm(): number {
    return this.#maxTerm;
  }

  #onMessage(from: string, subject: string, payload: Uint8Array): void {
    const kind = this.#kindOf(subject);
    if (kind === 'beacon' || kind === 'report') this.#witness(kind, from, payload);
    if (kind === 'beacon') queueMicrotask(() => this.#checkLeader(from));
    if (kind !== 'raft' || payload.length === 0) return;
    const message = decodeRaftMessage(payload);
    this.#maxTerm = Math.max(this.#maxTerm, message.term);
    const sender = this.#world.replicas.find(({ id }) => id === from);
    if (senderOf(subject) !== from) this.#world.violation(`${from} speaks on ${subject}`);
    const isPre = message.body.kind === 'vote-request' && message.body.pre;
    if (sender !== undefined && !isPre) sender.shownTerm = Math.max(sender.shownTerm, message.term);
    if (sender !== undefined) {
      this.#messages.onMessage(sender, message);
      this.onRaft(sender, message);
      // At the end of its turn: between what it says and what it applies the two are not of one index.
      queueMicrotask(() => this.#holds(sender));
    }
    if (message.body.kind !== 'append' && message.body.kind !== 'snapshot') return;
    if (!this.#agreement.leads(from, message.term)) return;
    this.#world.tell(`${from} leads term ${message.term}`);
    if (sender !== undefined) this.#log.onLeader(sender, message.term);
  }

  /** INVARIANT. A broken index stays broken, so one violation is enough. */
  #checkLeader(id: string): void {
    if (this.#world.violations.length > 0) return;
    try {
      this.#world.replicas.find((replica) => replica.id === id)?.controlPlane?.checkInvariants();
    } catch (error) {
      this.#world.violation((error as Error).message);
    }
  }

  /**
   * FENCE: replicas across restarts, data planes within each incarnation; workers are seen where they write
   * it down (world.ts).
   */
  #witness(kind: 'beacon' | 'report', from: string, payload: Uint8Array): void {
    if (kind === 'beacon') {
      const beacon = decodeBeacon(payload);
      this.#connections.onBeacon(beacon);
      return this.#fences.see(from, beacon.fence);
    }
    const message = decodeDataPlaneMessage(payload);
    if (message.kind !== 'report') return;
    this.#connections.onReport(from, message);
    const { incarnation, fence } = message;
    this.#fences.see(`${from} of ${incarnation.ms}/${incarnation.nonce}`, fence);
  }

  #kindOf(subject: string): Kind {
    // Each inbox is another, and no subject of ours.
    if (subject.startsWith('_INBOX')) return 'other';
    let kind = this.#kinds.get(subject);
    if (kind === undefined) this.#kinds.set(subject, (kind = kindOf(subject)));
    return kind;
  }

  sample(): void {
    for (const replica of this.#world.replicas) this.#holds(replica);
  }

  /**
   * State-machine safety: the same index gives the same state on every replica. Looked at whenever one says
   * something.
   */
  #holds({ id, process, controlPlane }: SimReplica): void {
    if (process?.alive !== true || controlPlane?.isReady() !== true) return;
    const applied = controlPlane.appliedIndex();
    if (this.#applied.get(process) === applied) return;
    this.#applied.set(process, applied);
    this.#agreement.holds(id, applied, controlPlane.stateHash());
  }

  /**
   * R1: the leader's table = the workers' truth = every data plane's table. What is missing, or undefined.
   *
   * @param replicas that must be there and of one mind
   */
  unsettled(replicas: readonly SimReplica[] = this.#world.replicas): string | undefined {
    const world = this.#world;
    const leader = world.leader()?.controlPlane;
    if (leader === undefined) return 'no leader';
    if (leader.term().phase !== 'reconciled') return 'reconstruction has not ended';
    if (replicas.some(({ controlPlane }) => controlPlane?.isReady() !== true))
      return 'a replica is not there';
    const hashes = new Set(replicas.map(({ controlPlane }) => controlPlane?.stateHash()));
    if (hashes.size > 1) return 'replicas differ';
    if (replicas.some(({ controlPlane }) => controlPlane?.raft().voter !== true))
      return 'a replica has no vote';
    return divergence({
      // Tasks have no endpoints; tasks/workload.ts compares them.
      leader: leader
        .leading()
        .sandboxes()
        .filter(({ process }) => process === undefined),
      workers: world.workers
        .flatMap(({ worker }) => worker?.sandboxes ?? [])
        .filter(({ state, task }) => state === 'ready' && task === undefined)
        .map(({ id }) => id),
      dataPlanes: new Map(
        world.planes.map(({ id, plane }) => [id, (plane?.endpoints ?? []).map(({ sandbox }) => sandbox)]),
      ),
      scales: [],
    });
  }
}
