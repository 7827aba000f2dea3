/**
 * Raft cores whose messages and disk writes take time, for measuring the duration of an election. Each link
 * delivers in order, like a connection. Only the messages that a killed replica has not sent yet are lost.
 */
import { Raft } from '../../../src/core/raft/raft.ts';
import type { RaftMessage } from '../../../src/core/raft/types.ts';
import { replicaId, type ReplicaId } from '../../../src/lib/ids.ts';
import { prng, type Prng } from '../../../src/lib/prng.ts';
import { membershipCodec } from '../../../src/wire/membership-codec.ts';
import { blankDisk, bootFrom } from './disk.ts';

export interface Pace {
  /** The longest durations of a message, a probe of the leader and a disk write. */
  readonly messageMs: number;
  readonly probeMs: number;
  readonly diskMs: number;
}

interface Event {
  readonly atMs: number;
  readonly happen: () => void;
}

const TICK_MS = 5;

export class TimedReplicas {
  readonly #random: Prng;
  readonly #pace: Pace;
  readonly #rafts: Map<ReplicaId, Raft> = new Map();
  readonly #dead: Set<ReplicaId> = new Set();
  /** When the last message of a link arrives, or the last write of a disk is durable. */
  readonly #busyUntil: Map<string, number> = new Map();
  readonly #events: Event[] = [];
  nowMs = 0;

  constructor(seed: number, size: number, pace: Pace) {
    this.#random = prng(seed);
    this.#pace = pace;
    const members = Array.from({ length: size }, (_, i) => replicaId(`r${i + 1}`));
    for (const id of members) {
      const config = {
        cluster: 'c',
        id,
        members,
        codec: membershipCodec,
        epoch: 1,
        incarnation: { ms: 1, nonce: 1 },
        electionTimeoutMs: 500,
        heartbeatMs: 50,
        successorGraceMs: 30,
        commandVersion: 1,
        random: this.#random.fork(id),
      };
      this.#rafts.set(id, new Raft(config, bootFrom(blankDisk()), 0));
      this.#tick(id);
    }
  }

  get alive(): ReplicaId[] {
    return [...this.#rafts.keys()].filter((id) => !this.#dead.has(id));
  }

  get leader(): ReplicaId | undefined {
    return this.alive.find((id) => this.#raft(id).mayAct(this.nowMs));
  }

  #raft(id: ReplicaId): Raft {
    const raft = this.#rafts.get(id);
    if (raft === undefined) throw new Error(`no replica ${id}`);
    return raft;
  }

  /** Returns a random duration between half of `ms` and `ms`. */
  #some(ms: number): number {
    return ms * (0.5 + 0.5 * this.#random.float());
  }

  after(ms: number, happen: () => void): void {
    this.#events.push({ atMs: this.nowMs + ms, happen });
  }

  /** Schedules an event after the earlier ones of the same link or disk. */
  #inTurn(what: string, ms: number, happen: () => void): void {
    const atMs = Math.max(this.nowMs + this.#some(ms), this.#busyUntil.get(what) ?? 0);
    this.#busyUntil.set(what, atMs);
    this.#events.push({ atMs, happen });
  }

  #tick(id: ReplicaId): void {
    this.tell(id, (raft) => raft.tick(this.nowMs));
    this.after(TICK_MS, () => this.#tick(id));
  }

  /** Passes an input to a live replica, and schedules the resulting messages, writes and probes. */
  tell(id: ReplicaId, what: (raft: Raft) => void): void {
    if (this.#dead.has(id)) return;
    const raft = this.#raft(id);
    what(raft);
    for (let ready = raft.takeReady(); ready !== undefined; ready = raft.takeReady()) {
      const { messages, persist, afterPersist, probe } = ready;
      this.#post(messages);
      if (persist !== undefined) {
        this.#inTurn(id, this.#pace.diskMs, () => {
          if (!this.#dead.has(id)) this.#post(afterPersist);
          this.tell(id, () => raft.persisted(persist.ticket, this.nowMs));
        });
      }
      if (probe !== undefined) {
        this.after(this.#some(this.#pace.probeMs), () =>
          this.tell(id, () => raft.probeResult(probe, this.#dead.has(probe), this.nowMs)),
        );
      }
    }
  }

  #post(messages: readonly RaftMessage[]): void {
    for (const message of messages) {
      this.#inTurn(`${message.from}>${message.to}`, this.#pace.messageMs, () =>
        this.tell(message.to, (raft) => raft.step(message, this.nowMs)),
      );
    }
  }

  kill(id: ReplicaId): void {
    this.#dead.add(id);
  }

  pass(ms: number): void {
    this.runUntil(ms, () => false);
  }

  /** Runs until `isThere` returns true, or for `withinMs`. */
  runUntil(withinMs: number, isThere: () => boolean): void {
    const end = this.nowMs + withinMs;
    while (!isThere()) {
      const next = this.#events.reduce((a, b) => (b.atMs < a.atMs ? b : a));
      if (next.atMs > end) return;
      this.#events.splice(this.#events.indexOf(next), 1);
      this.nowMs = next.atMs;
      next.happen();
    }
  }
}
