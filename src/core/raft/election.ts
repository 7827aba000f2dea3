/**
 * The election of a leader among the replicas. raft.ts calls these functions on ticks, for vote messages and
 * for hints. They change the replica's role, and queue the messages to send.
 *
 * A follower campaigns when it has no message from a leader for an election timeout. It first asks whether
 * the others would vote for it (PreVote), so that a replica which was only cut off raises no term. With a
 * majority, it begins the next term and asks for real votes. With a majority of those, it leads.
 *
 * A hint is the finding that nobody subscribes to the leader's NATS subject. After one, the follower that the
 * leader had named as its successor campaigns at once, and the others a little later.
 *
 *   EL1  A replica with the right to vote gives one vote in a term, to a log at least as complete as its own.
 *        The vote is durable before it is sent.
 *   EL2  While a leader is known and not gone, neither a PreVote nor a vote is granted, except to a request
 *        that the leader has forced in order to hand over.
 *   EL3  A hint starts an election early and decides nothing. A voter that is asked after a hint probes the
 *        leader itself.
 *   EL4  Granted votes are counted by voter id, so a duplicate elects nobody. The candidate's membership
 *        decides whose votes count. A learner (a new replica that is still catching up) grants one too, since
 *        its log may lack its promotion.
 *   EL5  Of two competing pre-candidates, the one with the older log yields, and on a tie the one with the
 *        higher id. A pre-candidate that grants a vote becomes a follower. Split votes would cost an election
 *        timeout.
 *   EL6  While the leader is known to be gone, a failed campaign is repeated after a short grace, not after
 *        an election timeout. A leader that stepped down campaigns as soon.
 */
import type { ReplicaId } from '../../lib/ids.ts';
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
  campaignSoon,
  resetElectionTimer,
} from './roles.ts';
import type { RaftState, VoteRequest } from './state.ts';
import type { RaftBody } from './types.ts';

/** How long a voter that was asked after a hint waits for its own probe of the leader's subject (EL3). */
const PROBE_WAIT_MS = 250;

function mayCampaign(s: RaftState): boolean {
  if (!s.isElectable || s.isRemoved) return false;
  return s.voter && s.term + 1 > s.votesAboveTerm && s.role !== 'leader' && !s.failed;
}

/**
 * Answers the vote requests whose wait for a probe is over, and campaigns if the election timeout has passed.
 */
export function tickElection(s: RaftState): void {
  for (const [peer, deferred] of s.deferredVotes) {
    if (s.nowMs >= deferred.untilMs) answerDeferred(s, peer);
  }
  if (s.role === 'leader' || s.nowMs < s.electionDeadlineMs) return;
  // A learner does not campaign. Without a request it would never receive the notice of its removal.
  if (!s.isElectable && s.voter && !s.isRemoved)
    for (const { id } of s.otherVoters) s.send(id, { kind: 'rejoin-request', nonce: 0 });
  if (!mayCampaign(s)) return resetElectionTimer(s);
  startPreVote(s, s.leaderGone);
}

export function startPreVote(s: RaftState, hint: boolean): void {
  if (!mayCampaign(s)) return;
  s.campaignHint = hint;
  s.campaignForce = false;
  becomePreCandidate(s);
  if (s.votes.size >= s.quorum) return startVote(s);
  ask(s, true);
}

export function startVote(s: RaftState): void {
  becomeCandidate(s);
  ask(s, false);
}

function ask(s: RaftState, pre: boolean): void {
  for (const { id } of s.otherVoters) s.send(id, voteRequest(s, pre));
}

export function voteRequest(s: RaftState, pre: boolean): RaftBody {
  const { lastIndex, lastTerm } = s.log;
  return { kind: 'vote-request', pre, lastIndex, lastTerm, hint: s.campaignHint, force: s.campaignForce };
}

/** Counts a candidate's vote for itself, once that is durable. */
export function countOwnVote(s: RaftState): void {
  if (s.role !== 'candidate' || s.vote !== s.id || !s.isHardDurable) return;
  s.votes.set(s.id, true);
  tally(s);
}

/** Counts the votes. The candidate advances with a majority, and gives up once it cannot get one. */
function tally(s: RaftState): void {
  let granted = 0;
  for (const yes of s.votes.values()) if (yes) granted++;
  if (granted >= s.quorum) {
    if (s.role === 'pre-candidate') startVote(s);
    else becomeLeader(s);
  } else if (s.votes.size - granted > s.otherVoters.length + 1 - s.quorum) {
    becomeFollower(s, s.term, '');
  } else if (
    s.role === 'candidate' &&
    s.campaignHint &&
    s.votes.size - granted > Math.max(0, s.otherVoters.length - s.quorum)
  ) {
    // The leader that is gone does not reply, and without it there is no majority, so the candidate gives up
    // and tries again soon (EL6). In a cluster of two voters, the other one has just granted the PreVote, so
    // there the candidate waits for its reply.
    yieldCampaign(s);
  }
}

/**
 * Whether this replica leads, or has had a recent message from a leader that is not known to be gone (EL2).
 */
function isLeaderFresh(s: RaftState): boolean {
  if (s.role === 'leader') return true;
  return s.leader !== '' && !s.leaderGone && s.nowMs - s.leaderContactMs < s.config.electionTimeoutMs;
}

export function onVoteRequest(s: RaftState, from: ReplicaId, term: number, request: VoteRequest): void {
  if (s.leader === from && (term > s.term || (request.pre && term === s.term))) {
    // A leader that asks for votes has stepped down.
    s.leaderGone = true;
    campaignSoon(s);
  }
  if (isLeaderFresh(s) && !request.force) {
    if (request.hint && s.role === 'follower' && s.leader !== from) {
      s.deferredVotes.set(from, { request, term, untilMs: s.nowMs + PROBE_WAIT_MS });
      if (s.leader !== '') s.probe = s.leader;
      return;
    }
    // The leader's heartbeat shows the candidate that the leader is alive.
    if (s.role === 'leader') s.wantHeartbeat = true;
    return refuse(s, from, term, request);
  }
  answerVote(s, from, term, request);
}

function refuse(s: RaftState, from: ReplicaId, term: number, request: VoteRequest): void {
  s.send(from, {
    kind: 'vote-reply',
    pre: request.pre,
    granted: false,
    asked: request.pre ? term + 1 : term,
  });
}

function answerVote(s: RaftState, from: ReplicaId, term: number, request: VoteRequest): void {
  const asked = request.pre ? term + 1 : term;
  if (request.force) s.backoff.reset();
  if (!request.pre && term > s.term) becomeFollower(s, term, '');
  const complete = s.log.isUpToDate(request.lastIndex, request.lastTerm);
  const mayVote = s.voter && asked > s.votesAboveTerm;
  let granted: boolean;
  if (request.pre) {
    granted = mayVote && complete && asked > s.term;
    if (granted && asked === s.term + 1 && s.role === 'pre-candidate' && hasPrecedence(s, from, request)) {
      yieldCampaign(s);
    }
  } else {
    const free = s.vote === from || (s.vote === '' && s.leader === '');
    granted = mayVote && complete && term === s.term && free;
    if (granted) {
      s.setVote(from);
      if (s.role === 'pre-candidate') becomeFollower(s, s.term, '');
      resetElectionTimer(s);
    } else if (term === s.term && s.role === 'follower' && s.leader === '' && !complete) {
      // The candidate's log is too old to win: this replica campaigns soon.
      campaignSoon(s);
    }
  }
  s.send(from, { kind: 'vote-reply', pre: request.pre, granted, asked });
}

/** Whether this pre-candidate must yield to the other one (EL5). Both sides come to the same result. */
function hasPrecedence(s: RaftState, other: ReplicaId, { lastIndex, lastTerm }: VoteRequest): boolean {
  return !s.log.isAtLeast(lastIndex, lastTerm) || other < s.id;
}

function yieldCampaign(s: RaftState): void {
  becomeFollower(s, s.term, '');
  campaignSoon(s);
}

export function onVoteReply(
  s: RaftState,
  from: ReplicaId,
  term: number,
  reply: Extract<RaftBody, { kind: 'vote-reply' }>,
): void {
  const expected = s.role === 'pre-candidate' ? s.term + 1 : s.term;
  const fits = reply.pre ? s.role === 'pre-candidate' : s.role === 'candidate';
  if (!fits || reply.asked !== expected) return;
  if (!s.otherVoters.some(({ id }) => id === from)) return;
  // A refusal from an earlier term only means that the voter knows a leader: it may still grant its vote.
  if (!reply.granted && s.role === 'candidate' && term < s.term) return;
  s.votes.set(from, reply.granted);
  tally(s);
}

/**
 * Handles a hint: two probes in a row have found no subscriber on the leader's subject. The leader counts as
 * gone until it sends another append or chunk (EL3).
 */
export function onHint(s: RaftState, leader: ReplicaId): void {
  if (s.role !== 'follower' || s.leader !== leader || s.leaderGone || !s.voter) return;
  s.backoff.reset();
  s.leaderGone = true;
  if (s.successor === s.id) return startPreVote(s, true);
  campaignSoon(s);
}

/**
 * Handles the result of this voter's own probe of the leader, and answers the requests that waited for it
 * (EL3).
 */
export function onProbeResult(s: RaftState, leader: ReplicaId, gone: boolean): void {
  if (gone) onHint(s, leader);
  for (const peer of s.deferredVotes.keys()) answerDeferred(s, peer);
}

function answerDeferred(s: RaftState, from: ReplicaId): void {
  const deferred = s.deferredVotes.get(from);
  if (deferred === undefined) return;
  s.deferredVotes.delete(from);
  if (!isLeaderFresh(s)) answerVote(s, from, deferred.term, deferred.request);
  else refuse(s, from, deferred.term, deferred.request);
}

/** Handles the leader's request to take over. The replica campaigns at once, without a PreVote. */
export function onTimeoutNow(s: RaftState, from: ReplicaId): void {
  if (s.role !== 'follower' || s.leader !== from || !mayCampaign(s)) return;
  s.backoff.reset();
  s.campaignHint = false;
  s.campaignForce = true;
  startVote(s);
}
