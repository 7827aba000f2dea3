/**
 * The invariants of every dialogue. A script that breaks one fails before its output is compared, so
 * rewriting the expected output cannot hide the fault.
 *
 *   GD1  A term and a vote are durable before a message carries them (thesis, figure 3.1).
 *   GD2  An acknowledged index is durable, and the entry there is the leader's.
 *   GD3  A term has at most one leader.
 *   GD4  All replicas apply the same entry at the same index.
 *   GD5  Every message fits the bus. The codec rejects any other.
 */
import { assert } from '../../../src/lib/assert.ts';
import type { LogEntry, RaftMessage, RaftStatus } from '../../../src/core/raft/types.ts';
import type { ReplicaId } from '../../../src/lib/ids.ts';
import { encodeRaftMessage } from '../../../src/wire/raft-codec.ts';
import { lastOf, termAt, type Stored } from './disk.ts';

export class Promises {
  readonly #leaders = new Map<number, ReplicaId>();
  readonly #applied = new Map<number, string>();

  /**
   * Checks a message as it is sent. `synced` is the sender's durable state, and `theirs` is the receiver's
   * state with its pending writes.
   */
  leaves(message: RaftMessage, synced: Stored, theirs: Stored | undefined): void {
    encodeRaftMessage(message);
    const { term, to, from, body } = message;
    const { hardState } = synced;
    assert(term <= hardState.term, `GD1: ${from} speaks for term ${term}, its disk for ${hardState.term}`);
    if (body.kind === 'vote-reply' && body.granted && !body.pre) {
      assert(
        hardState.term > term || hardState.vote === to,
        `GD1: ${from} gave ${to} a vote that is not on disk`,
      );
    }
    if (body.kind === 'append-reply' && body.ok) {
      assert(body.index <= lastOf(synced).index, `GD2: ${from} acknowledged ${body.index}, not on disk`);
      if (theirs?.hardState.term === term) this.#matches(from, body.index, synced, theirs);
    }
    if (body.kind === 'snapshot-reply' && body.installed) {
      assert(body.index <= lastOf(synced).index, `GD2: ${from} installed ${body.index}, not on disk`);
    }
  }

  /** Skips entries that either replica has compacted. Those are committed, so GD4 covers them. */
  #matches(from: ReplicaId, index: number, own: Stored, leader: Stored): void {
    if (index <= Math.max(own.snapshot?.index ?? 0, leader.snapshot?.index ?? 0)) return;
    const [mine, wanted] = [termAt(own, index), termAt(leader, index)];
    assert(mine === wanted, `GD2: ${from} acknowledged ${index}@${mine}, the leader's is of ${wanted}`);
  }

  observes({ id, role, term }: RaftStatus): void {
    if (role !== 'leader') return;
    const known = this.#leaders.get(term) ?? id;
    assert(known === id, `GD3: ${known} and ${id} lead term ${term}`);
    this.#leaders.set(term, id);
  }

  applies(id: ReplicaId, { index, term, data }: LogEntry): void {
    const value = `${term}:${data.join(',')}`;
    const known = this.#applied.get(index) ?? value;
    assert(known === value, `GD4: ${id} applies another entry ${index}`);
    this.#applied.set(index, value);
  }
}
