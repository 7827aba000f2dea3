/**
 * Keep-alives are messages that keep a term alive while the replica's main thread is blocked. raft-driver.ts
 * gets them through raft.ts, and another thread repeats them
 * (docs/internals/adr/0052-work-cannot-end-a-term.md).
 *
 *   KA1  A keep-alive is true for the whole term, and confirms no entry and no round of heartbeats. So it may
 *        arrive at any time, and any number of times.
 *   KA2  It only resets a timer of its receiver. It never lets a leader act.
 *   KA3  Like every message, it waits until the term and the vote are durable.
 */
import { voteRequest } from './election.ts';
import type { RaftState } from './state.ts';
import type { RaftBody, RaftMessage } from './types.ts';

/** An empty append at the beginning of the log always matches. */
const HEARTBEAT: RaftBody = {
  kind: 'append',
  prevIndex: 0,
  prevTerm: 0,
  entries: [],
  commit: 0,
  round: 0,
  successor: '',
};
const REPLY: RaftBody = { kind: 'append-reply', ok: true, index: 0, hintTerm: 0, refused: 0, round: 0 };

/**
 * Returns the keep-alives of the present role, or undefined while the term and the vote are not durable
 * (KA3).
 */
export function keepAlives(s: RaftState): RaftMessage[] | undefined {
  if (!s.maySend) return undefined;
  if (s.failed || s.isRemoved || !s.voter) return [];
  if (s.role === 'leader') return [...s.peers.keys()].map((id) => s.message(id, HEARTBEAT));
  // A candidate repeats its request. A voter that grants its vote again restarts its election timer, so that
  // the winner's first heartbeat is in time.
  if (s.role === 'candidate') return s.otherVoters.map(({ id }) => s.message(id, voteRequest(s, false)));
  return s.leader === '' ? [] : [s.message(s.leader, REPLY)];
}
