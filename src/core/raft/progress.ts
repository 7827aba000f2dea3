/**
 * A replica's record of one peer. On the leader it tracks how much of the log the peer has, and which appends
 * are unacknowledged. feeding.ts sends by it, and replication.ts updates it from the replies. On every
 * replica it also has the peer's incarnation (run of its process) and the time of its last message.
 */
import { assert } from '../../lib/assert.ts';
import { limits } from '../../lib/limits.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import { NO_INCARNATION, type Incarnation } from '../model/fence.ts';

/**
 * The way in which the leader sends to a peer.
 * - `probe`: it sends one append at a time, until it knows where the two logs match.
 * - `replicate`: it sends appends without waiting for each reply.
 * - `snapshot`: it sends a snapshot, one chunk at a time.
 */
export type Feeding =
  | { readonly mode: 'probe'; paused: boolean }
  | { readonly mode: 'replicate' }
  | {
      readonly mode: 'snapshot';
      readonly index: number;
      readonly term: number;
      /** The offset of the chunk in flight. */
      offset: number;
      /** The round of heartbeats in which that chunk was sent. */
      sentRound: number;
    };

export class Peer {
  readonly id: ReplicaId;
  /** The index up to which the peer's log is durable and matches the leader's. */
  match = 0;
  /** The index of the next entry to send. */
  next = 1;
  feeding: Feeding = { mode: 'probe', paused: false };
  /** The last index of each unacknowledged append, oldest first. */
  #inflight: number[] = [];
  incarnation: Incarnation = NO_INCARNATION;
  /** The highest version of metadata commands that the peer can apply, or 0 before its first message. */
  commandVersion = 0;
  /** Whether the peer has its right to vote, which it lacks after losing its disk (rejoin.ts). */
  voter = true;
  /** Whether this incarnation of the peer has committed other entries (divergence.ts). */
  hasDiverged = false;
  /** When the peer was last asked for its incarnation, because it has diverged. */
  askedMs: number = Number.NEGATIVE_INFINITY;
  lastHeardMs: number = Number.NEGATIVE_INFINITY;
  /** The highest round of heartbeats (quorum.ts) that the peer has echoed in the leader's term. */
  ackedRound = 0;
  /**
   * When the peer last replied without a new round. That shows that it is alive, although it or this leader
   * is busy (keep-alive.ts).
   */
  repeatedMs: number = Number.NEGATIVE_INFINITY;
  /** When the peer last reported that its disk responds promptly (handover.ts). */
  soundDiskMs: number = Number.NEGATIVE_INFINITY;

  constructor(id: ReplicaId) {
    this.id = id;
  }

  /**
   * Forgets the peer's progress. A leader knows nothing about a peer's log when its term begins
   * (async-raft#109), nor after the peer has restarted.
   */
  reset(lastIndex: number): void {
    this.match = 0;
    this.next = lastIndex + 1;
    this.feeding = { mode: 'probe', paused: false };
    this.#inflight = [];
    this.ackedRound = 0;
  }

  get hasRoom(): boolean {
    return this.#inflight.length < limits.raftInflightAppends;
  }

  /**
   * Whether all entries were sent to this peer. Otherwise another append follows as soon as the peer can take
   * one.
   */
  hasBeenSentAll(lastIndex: number): boolean {
    return this.feeding.mode === 'replicate' && this.next > lastIndex;
  }

  sent(lastIndex: number): void {
    assert(this.feeding.mode === 'replicate', 'only a replicating peer is pipelined');
    this.#inflight.push(lastIndex);
    this.next = lastIndex + 1;
  }

  /** Records an acknowledgement, and returns whether `match` has risen. */
  acknowledged(index: number): boolean {
    while (this.#inflight.length > 0 && (this.#inflight[0] ?? 0) <= index) this.#inflight.shift();
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    return true;
  }

  becomeProbe(next: number): void {
    this.next = Math.max(this.match + 1, next);
    this.feeding = { mode: 'probe', paused: false };
    this.#inflight = [];
  }

  becomeReplicate(): void {
    this.next = this.match + 1;
    this.feeding = { mode: 'replicate' };
    this.#inflight = [];
  }

  becomeSnapshot(index: number, term: number): void {
    this.feeding = { mode: 'snapshot', index, term, offset: 0, sentRound: 0 };
    this.#inflight = [];
  }
}
