/**
 * The leader's decisions that need a majority of the voters: which entries are committed, and whether it may
 * stay the leader (CheckQuorum). Each heartbeat begins a numbered round, and followers echo the number in
 * their replies. A round that a majority has echoed is confirmed. raft.ts calls these functions on ticks, and
 * replication.ts and snapshot.ts call them for replies.
 *
 *   QU1  An entry commits when a majority of voters has it durably and it is of the leader's own term (figure
 *        8 of the Raft paper).
 *   QU2  The leader's appends and snapshot chunks carry its round. CheckQuorum and ReadIndex (reads.ts) count
 *        the echoes.
 *   QU3  A learner, or a replica that has lost its vote, counts for no majority.
 *   QU4  Keep-alives (keep-alive.ts) show that a round is late because a replica is busy, not because of the
 *        network. They delay the step-down, for a limited time.
 */
import { limits } from '../../lib/limits.ts';
import { announceRemoval } from './changes.ts';
import type { Peer } from './progress.ts';
import { serveConfirmedReads } from './reads.ts';
import { becomeFollower } from './roles.ts';
import type { RaftState } from './state.ts';

const MAX_ROUND_STARTS = 256;

/**
 * A leader without a majority steps down after this many election timeouts, which is the longest time that a
 * follower waits for its leader. Stepping down earlier would leave followers that still accept it without a
 * leader. Meanwhile it stops acting (`Raft.mayAct`).
 */
const QUORUM_PATIENCE = 2;

export function tickLeader(s: RaftState): void {
  if (s.quorum === 1) s.quorumContactMs = s.nowMs;
  const patienceMs = patienceMsOf(s);
  if (s.nowMs - s.quorumContactMs > patienceMs) return becomeFollower(s, s.term, '');
  if (s.transfer !== undefined && s.nowMs >= s.transfer.deadlineMs) s.transfer = undefined;
  if (s.nowMs >= s.nextHeartbeatMs) s.wantHeartbeat = true;
}

/**
 * Returns how long a leader waits for a majority before it steps down. Keep-alives of busy replicas extend
 * that time, up to a limit (QU4).
 */
function patienceMsOf(s: RaftState): number {
  const usualMs = QUORUM_PATIENCE * s.backoff.timeoutMs(s.nowMs);
  if (s.nowMs - s.quorumContactMs <= usualMs) return usualMs;
  const waiting = s.otherVoters.filter((peer) => peer.voter && s.nowMs - peer.repeatedMs <= usualMs);
  return waiting.length + 1 >= s.quorum ? limits.stallTimeouts * s.config.electionTimeoutMs : usualMs;
}

export function beginRound(s: RaftState): void {
  s.round++;
  // The list has the start time of each round that is not confirmed yet. When it is full, the oldest stay,
  // because they are confirmed first. Otherwise a leader that begins rounds faster than they are echoed would
  // drop each before its echo, and step down although everybody follows it.
  if (s.roundStarts.length < MAX_ROUND_STARTS) s.roundStarts.push({ round: s.round, startMs: s.nowMs });
  confirmRounds(s);
}

/**
 * Records a peer's echo of a round. It proves that the peer followed this leader when the round began (QU2).
 */
export function noteRound(s: RaftState, peer: Peer, round: number): void {
  if (round <= peer.ackedRound) {
    peer.repeatedMs = s.nowMs;
    return;
  }
  peer.ackedRound = Math.min(round, s.round);
  confirmRounds(s);
}

/**
 * Finds the latest round that a majority has echoed. Its start is the leader's last contact with a majority.
 */
function confirmRounds(s: RaftState): void {
  const acks = [s.round];
  for (const peer of s.otherVoters) if (peer.voter) acks.push(peer.ackedRound);
  if (acks.length < s.quorum) return;
  const confirmed = acks.sort((a, b) => b - a)[s.quorum - 1] ?? 0;
  if (confirmed <= s.confirmedRound) return;
  s.confirmedRound = confirmed;
  let startMs = s.quorumContactMs;
  while (s.roundStarts.length > 0 && (s.roundStarts[0]?.round ?? 0) <= confirmed) {
    startMs = Math.max(startMs, s.roundStarts.shift()?.startMs ?? 0);
  }
  // A round that began an election timeout ago or earlier does not let a leader act. If all replies are that
  // late, the leader must step down.
  if (s.nowMs - startMs < s.config.electionTimeoutMs) s.quorumContactMs = startMs;
  serveConfirmedReads(s);
}

/** Commits the last entry that a majority of voters has durably, if it is of the leader's own term (QU1). */
export function maybeCommit(s: RaftState): void {
  if (s.role !== 'leader') return;
  const matches = [s.log.durable];
  for (const peer of s.otherVoters) if (peer.voter) matches.push(peer.match);
  if (matches.length < s.quorum) return;
  const candidate = matches.sort((a, b) => b - a)[s.quorum - 1] ?? 0;
  if (candidate <= s.log.commit || s.log.termAt(candidate) !== s.term) return;
  const previousCommit = s.log.commit;
  s.log.commitTo(candidate);
  announceRemoval(s, previousCommit);
  serveConfirmedReads(s);
  // Followers should learn the commit index without waiting for the next heartbeat. A peer that is still owed
  // an append gets it with that.
  for (const peer of s.peers.values()) if (peer.hasBeenSentAll(s.log.lastIndex)) s.wantHeartbeat = true;
}
