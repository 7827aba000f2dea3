/**
 * The rejoin, by which a replica gets the right to vote. One that was started on an empty or damaged
 * directory has forgotten how it voted and which entries it acknowledged. A new replica catches up in the
 * same way. raft.ts and admission.ts call these functions.
 *
 * A learner is a new member that does not vote yet. A round is one numbered heartbeat of the leader, and is
 * confirmed once a majority has replied to it.
 *
 *   RJ1  Every other voter must have sent its term, so that no forgotten vote is above the terms that the
 *        replica has learned. A learner has given no vote, and needs no terms.
 *   RJ2  The leader must have sent a commit index, confirmed by a round that began after this rejoin did.
 *   RJ3  The replica must durably have the log up to that index, and every artifact that its state names.
 *   RJ4  It then votes only in terms above every one that it has learned.
 *   RJ5  Neither RJ1 nor RJ2 rests on a membership that may still be truncated.
 *   RJ6  If every other founder (first member of the cluster) has replied in term 0, no vote and no entry
 *        exists that the replica could have forgotten. It may then take its vote without a leader, which
 *        starts a new cluster. A message with a term forbids that, because a later member may have the data.
 *
 * After `recover --force` the members use a higher epoch, and an empty replica learns it from them. One that
 * has a log of the old epoch does not, because an entry of that log may now share its index and term with
 * another one.
 */
import type { ReplicaId } from '../../lib/ids.ts';
import type { Incarnation } from '../model/fence.ts';
import { requestRead } from './reads.ts';
import type { RaftState } from './state.ts';
import type { RaftBody, RaftMessage } from './types.ts';

export function beginRejoin(s: RaftState, nonce: number): void {
  s.rejoin = {
    nonce,
    answered: new Set(),
    highestTerm: s.term,
    hasHeardOfTerm: false,
    confirmedCommit: 0,
    artifactsUpTo: 0,
    nextAskMs: s.nowMs,
  };
}

/**
 * Handles a message of another epoch.
 * @returns whether to process the message, which is so only if this replica has just adopted its epoch
 */
export function bridgeEpochs(s: RaftState, message: RaftMessage): boolean {
  if (message.epoch < s.epoch) {
    if (message.body.kind === 'rejoin-request') {
      replyTo(s, message.from, message.body.nonce);
    }
    return false;
  }
  if (s.rejoin === undefined || s.log.lastIndex > 0) return false;
  s.setEpoch(message.epoch);
  // The replies so far were sent under the old epoch, so the rejoin begins again.
  beginRejoin(s, s.rejoin.nonce);
  return true;
}

function replyTo(s: RaftState, to: ReplicaId, nonce: number, knownIncarnationMs = 0): void {
  s.send(to, { kind: 'rejoin-reply', nonce, confirmedCommit: 0, knownIncarnationMs });
}

/**
 * Handles a message from an earlier incarnation (run of the process) of its sender, or from a second process
 * under its id. A replica that lost its directory has lost its last incarnation with it. If its clock was set
 * back meanwhile, all of its messages look like this. The reply names the known incarnation, and the sender
 * takes a later one.
 */
export function onEarlierIncarnation(s: RaftState, { from, body }: RaftMessage, known: Incarnation): void {
  if (body.kind === 'rejoin-request') replyTo(s, from, body.nonce, known.ms);
}

export function tickRejoin(s: RaftState): void {
  const { rejoin } = s;
  if (rejoin === undefined) return;
  if (s.nowMs >= rejoin.nextAskMs) {
    rejoin.nextAskMs = s.nowMs + s.config.electionTimeoutMs;
    // The configuration may list neither the leader nor any other present member.
    const asked = new Set([...s.peers.keys(), ...(s.leader === '' ? [] : [s.leader])]);
    for (const peer of asked) s.send(peer, { kind: 'rejoin-request', nonce: rejoin.nonce });
  }
  finishRejoin(s);
}

export function onRejoinRequest(s: RaftState, from: ReplicaId, nonce: number): void {
  replyTo(s, from, nonce);
  // A leader confirms its commit index only under a committed membership (RJ5). The sender repeats its
  // request.
  if (s.peers.has(from) && s.membership.index <= s.log.commit)
    requestRead(s, { kind: 'rejoin', peer: from, nonce });
}

export function onRejoinReply(
  s: RaftState,
  from: ReplicaId,
  term: number,
  reply: Extract<RaftBody, { kind: 'rejoin-reply' }>,
): void {
  const { rejoin } = s;
  if (rejoin === undefined || reply.nonce !== rejoin.nonce) return;
  if (reply.knownIncarnationMs >= s.incarnation.ms) {
    s.setIncarnation(reply.knownIncarnationMs + 1);
    rejoin.nextAskMs = s.nowMs;
    return;
  }
  rejoin.answered.add(from);
  rejoin.highestTerm = Math.max(rejoin.highestTerm, term);
  // The first confirmed index is enough (RJ2). Later ones would rise with every new command, and delay the
  // end.
  if (rejoin.confirmedCommit === 0) rejoin.confirmedCommit = reply.confirmedCommit;
  finishRejoin(s);
}

/** Call this when the replica has all artifacts that the state as of `appliedIndex` names (RJ3). */
export function onArtifacts(s: RaftState, appliedIndex: number): void {
  if (s.rejoin === undefined) return;
  s.rejoin.artifactsUpTo = Math.max(s.rejoin.artifactsUpTo, appliedIndex);
  finishRejoin(s);
}

/**
 * Returns the voters whose terms a rejoining replica still needs, to know which votes it may have forgotten
 * (RJ1).
 */
export function awaitedBy({ rejoin, isElectable, otherVoters }: RaftState): ReplicaId[] {
  if (rejoin === undefined || !isElectable) return [];
  return otherVoters.map(({ id }) => id).filter((id) => !rejoin.answered.has(id));
}

/**
 * Whether this replica may start a new cluster: all other founders have replied in term 0, so it cannot have
 * forgotten a vote (RJ6).
 */
export function mayFound(s: RaftState): boolean {
  const isUnused = s.term === 0 && s.epoch === 1 && s.log.lastIndex === 0;
  return isUnused && s.rejoin?.hasHeardOfTerm === false && s.isElectable && awaitedBy(s).length === 0;
}

/** Founds a new cluster: the replica takes its vote without a leader, if RJ6 allows it. */
export function found(s: RaftState): void {
  if (!mayFound(s)) return;
  s.rejoin = undefined;
  s.setVoter(true, 0);
}

/** Gives the replica its vote, once all conditions are met (RJ1 to RJ5). */
function finishRejoin(s: RaftState): void {
  const { rejoin } = s;
  if (rejoin === undefined || awaitedBy(s).length > 0 || rejoin.confirmedCommit === 0) return;
  if (s.membership.index > s.log.commit) return;
  if (rejoin.artifactsUpTo < rejoin.confirmedCommit) return;
  if (s.log.commit < rejoin.confirmedCommit || s.log.durable < rejoin.confirmedCommit) return;
  s.rejoin = undefined;
  s.setVoter(true, Math.max(rejoin.highestTerm, s.term));
}
