/**
 * Decides which messages a replica processes. raft.ts calls `admit` first for each one. The founders are the
 * cluster's first members, an incarnation is one run of a replica's process, and "the thesis" is Ongaro's on
 * Raft.
 *
 * The membership is the list of replicas that the log records. An empty replica is one that started without a
 * log.
 *
 *   AD1  Sender and receiver must have the same founders, because the majorities of another list are not
 *        ours. The list of a replica that started empty is only a guess, and is not compared once the
 *        membership has changed.
 *   AD2  A sender need not be a member here, since this log may lack its addition (thesis 4.1).
 *   AD3  A replica whose removal is committed has no effect, whatever its term (thesis 4.2.3). It receives a
 *        notice, and stops.
 *   AD4  Messages of another epoch or of an earlier incarnation are dropped, except by an empty replica that
 *        adopts a higher epoch (rejoin.ts).
 */
import { orderIncarnation } from '../model/fence.ts';
import { admitHistory } from './divergence.ts';
import type { Peer } from './progress.ts';
import { bridgeEpochs, onEarlierIncarnation } from './rejoin.ts';
import { becomeFollower } from './roles.ts';
import type { RaftState } from './state.ts';
import type { RaftMessage } from './types.ts';

/**
 * Returns whether to process the message, and updates the record of its sender.
 * @param hasOtherHistory whether the sender is known to have applied other commands (divergence.ts)
 */
export function admit(s: RaftState, message: RaftMessage, hasOtherHistory: boolean): boolean {
  const isOurs = message.to === s.id && message.from !== s.id && message.cluster === s.config.cluster;
  if (s.failed || s.isRemoved || !isOurs || !hasSameFounders(s, message)) return false;
  const isRemoved = s.committedMembership.removed.includes(message.from);
  // Under the founders' list, which never changes, a sender that is not in it cannot be a later member.
  if (!isRemoved && !s.peers.has(message.from) && message.hasMembership !== true) return false;
  if (message.epoch !== s.epoch && !bridgeEpochs(s, message)) return false;
  if (isRemoved) {
    if (message.body.kind !== 'removed') s.send(message.from, { kind: 'removed' });
    return false;
  }
  const peer = s.contact(message.from);
  if (!admitIncarnation(s, peer, message)) return false;
  peer.commandVersion = message.commandVersion;
  peer.voter = message.voter;
  if (!admitHistory(s, peer, message, hasOtherHistory)) return false;
  peer.lastHeardMs = s.nowMs;
  return true;
}

/**
 * Whether the sender's cluster was founded with the same replicas (AD1). A different list is accepted only
 * from or by a replica that has no vote yet, and only if the other side has a changed membership.
 */
export function hasSameFounders({ membership, voter }: RaftState, message: RaftMessage): boolean {
  if (message.memberHash === membership.foundersHash) return true;
  if (message.hasMembership === true) return membership.index === 0 && !voter;
  return membership.index > 0 && !message.voter;
}

/** Returns false for a message from an earlier run of its sender. A later run resets the sender's record. */
function admitIncarnation(s: RaftState, peer: Peer, message: RaftMessage): boolean {
  const order = orderIncarnation(message.incarnation, peer.incarnation);
  if (order === 'older' || order === 'duplicate') {
    onEarlierIncarnation(s, message, peer.incarnation);
    return false;
  }
  if (order === 'newer') {
    peer.incarnation = message.incarnation;
    peer.reset(s.log.lastIndex);
    peer.hasDiverged = false;
    // The leader that this replica followed has restarted, so it does not lead any more.
    if (s.role === 'follower' && s.leader === peer.id && message.body.kind !== 'append') {
      becomeFollower(s, s.term, '');
    }
  }
  return true;
}

/**
 * Handles the notice of this replica's removal (AD3). The removal is not stored, because after a restart the
 * replica's first request gets the same notice.
 */
export function onRemoved(s: RaftState): void {
  becomeFollower(s, s.term, '');
  s.isRemoved = true;
  s.rejoin = undefined;
  s.deferredVotes.clear();
  s.roleChanged();
}
