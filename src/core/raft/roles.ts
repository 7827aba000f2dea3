/**
 * The transitions between a replica's four roles: follower, pre-candidate, candidate and leader. Every change
 * of role is one of these functions, and each asserts that it is legal. The election timer is here too.
 * election.ts explains when a replica campaigns.
 */
import { assert } from '../../lib/assert.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { RaftState } from './state.ts';

const NO_DATA: Uint8Array = new Uint8Array(0);

/**
 * Makes a replica of any role a follower. It adopts a higher term. In an equal term it keeps its vote,
 * because a heartbeat must not clear that.
 */
export function becomeFollower(s: RaftState, term: number, leader: ReplicaId | ''): void {
  assert(term >= s.term, 'a follower never goes back in time');
  assert(!(s.role === 'leader' && term === s.term && leader !== ''), 'two leaders in one term');
  const wasLeader = s.role === 'leader';
  const isNewTerm = term > s.term;
  if (isNewTerm) s.setTerm(term);
  if (s.leader !== leader || s.role !== 'follower') s.roleChanged();
  // The same replica may lead again in a later term, with another log, and numbering its heartbeats anew. So
  // the follower forgets its progress in a new term too.
  if (isNewTerm || s.leader !== leader) {
    s.matched = 0;
    s.lastAcked = 0;
    s.leaderRound = 0;
    s.leaderGone = false;
  }
  s.role = 'follower';
  s.leader = leader;
  s.votes = new Map();
  if (wasLeader) leaveLeadership(s);
  resetElectionTimer(s);
  if (wasLeader && leader === '') campaignSoon(s);
}

/** Drops the state of a leader. Waiting reads fail, which the index 0 shows. */
function leaveLeadership(s: RaftState): void {
  for (const read of s.reads) {
    if (read.waiter.kind === 'read') s.readResults.push({ ctx: read.waiter.ctx, index: 0 });
  }
  s.reads = [];
  s.transfer = undefined;
  s.roundStarts = [];
  s.wantAppend = false;
  s.wantHeartbeat = false;
  s.successor = '';
}

/**
 * Makes any replica but a leader a pre-candidate, which asks whether it would get votes. Nothing durable
 * changes (section 9.6 of Ongaro's thesis on Raft).
 */
export function becomePreCandidate(s: RaftState): void {
  assert(s.role !== 'leader', 'a leader does not campaign');
  assert(s.voter, 'a replica without a vote does not campaign');
  s.role = 'pre-candidate';
  s.leader = '';
  s.votes = new Map([[s.id, true]]);
  s.roleChanged();
  resetElectionTimer(s);
}

/**
 * Makes a pre-candidate, or a follower that was asked to take over, a candidate of the next term. It votes
 * for itself.
 */
export function becomeCandidate(s: RaftState): void {
  assert(
    s.role === 'pre-candidate' || s.role === 'follower',
    'a candidate was a pre-candidate, or was asked to take over',
  );
  assert(s.voter, 'a replica without a vote does not campaign');
  s.role = 'candidate';
  s.leader = '';
  s.setTerm(s.term + 1);
  s.setVote(s.id);
  // The replica's own vote counts only once it is durable (`countOwnVote`).
  s.votes = new Map();
  s.roleChanged();
  resetElectionTimer(s);
}

/** Makes a candidate the leader. Its first entry is an empty one of its own term, the no-op. */
export function becomeLeader(s: RaftState): void {
  assert(s.role === 'candidate', 'only a candidate is elected');
  s.role = 'leader';
  s.leader = s.id;
  s.leaderGone = false;
  s.votes = new Map();
  for (const peer of s.peers.values()) peer.reset(s.log.lastIndex);
  s.termStartIndex = s.log.lastIndex + 1;
  s.round = 0;
  s.confirmedRound = 0;
  s.roundStarts = [];
  s.quorumContactMs = s.nowMs;
  s.nextHeartbeatMs = s.nowMs;
  s.log.append({ index: s.termStartIndex, term: s.term, data: NO_DATA });
  s.wrote(s.termStartIndex);
  s.wantAppend = true;
  s.roleChanged();
}

/**
 * Sets the time of the next campaign. The follower that the leader has named as its successor waits for the
 * base timeout, and the others 50–100 % longer, so that votes do not split. Without a leader, the wait is
 * random around the base timeout. A campaign that fails is tried again sooner.
 */
export function resetElectionTimer(s: RaftState): void {
  const base = s.backoff.timeoutMs(s.nowMs);
  const random = s.config.random.float();
  let wait: number;
  if (s.role === 'pre-candidate' || s.role === 'candidate') wait = base * (0.5 + 0.5 * random);
  else if (s.leader === '') wait = base * (0.7 + 0.8 * random);
  else if (s.successor === s.id) wait = base;
  else wait = base * (1.5 + 0.5 * random);
  s.electionDeadlineMs = s.nowMs + wait;
}

/** Campaigns after a short random wait, unless another candidate gets this replica's vote first. */
export function campaignSoon(s: RaftState): void {
  const wait = s.config.successorGraceMs * (1 + s.config.random.float());
  s.electionDeadlineMs = Math.min(s.electionDeadlineMs, s.nowMs + wait);
}
