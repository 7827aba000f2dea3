/**
 * Sends the leader's messages to its peers: heartbeats, appends, chunks of a snapshot, and the request to
 * take over the leadership. Inputs mostly set `wantHeartbeat` or `wantAppend`, and raft.ts calls
 * `flushLeader` before it returns its output, so several inputs share a message. A peer's window is the
 * number of appends that may be unacknowledged (progress.ts).
 *
 * Each heartbeat begins a numbered round, which followers echo in their replies (quorum.ts). `Ready` is the
 * output of the core.
 */
import { assert } from '../../lib/assert.ts';
import { limits } from '../../lib/limits.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { Peer } from './progress.ts';
import { beginRound } from './quorum.ts';
import type { RaftState } from './state.ts';

/** Sends the heartbeats and appends that the inputs since the last `Ready` have made necessary. */
export function flushLeader(s: RaftState): void {
  if (s.role !== 'leader') return;
  if (s.wantHeartbeat) {
    s.wantHeartbeat = false;
    beginRound(s);
    s.successor = chooseSuccessor(s);
    s.nextHeartbeatMs = s.nowMs + s.config.heartbeatMs;
    for (const peer of s.peers.values()) heartbeat(s, peer);
  }
  if (s.wantAppend) {
    s.wantAppend = false;
    for (const peer of s.peers.values()) feed(s, peer);
  }
}

/**
 * Sends a heartbeat. It repeats no data, because reads and commits cause many heartbeats. Its reply shows
 * whether data was lost.
 */
function heartbeat(s: RaftState, peer: Peer): void {
  if (peer.feeding.mode === 'snapshot') {
    sendChunk(s, peer, 0);
    // An empty append at the beginning of the log always matches. It carries the round and resets the
    // follower's election timer.
    return sendAppend(s, peer, 0, 0, false);
  }
  const prevIndex = peer.next - 1;
  const prevTerm = s.log.termAt(prevIndex);
  if (prevTerm === undefined) return startSnapshot(s, peer);
  sendAppend(s, peer, prevIndex, prevTerm, false);
}

function sendAppend(
  s: RaftState,
  peer: Peer,
  prevIndex: number,
  prevTerm: number,
  withEntries: boolean,
): void {
  const entries = withEntries ? s.log.slice(prevIndex + 1, s.log.lastIndex, limits.raftAppendBytes) : [];
  s.send(peer.id, {
    kind: 'append',
    prevIndex,
    prevTerm,
    entries,
    commit: s.log.commit,
    round: s.round,
    successor: s.successor,
  });
  const last = entries.at(-1);
  if (last !== undefined && peer.feeding.mode === 'replicate') peer.sent(last.index);
}

/** Sends a peer the entries that it lacks, as far as its window allows. */
export function feed(s: RaftState, peer: Peer): void {
  for (;;) {
    const { feeding } = peer;
    if (feeding.mode === 'snapshot') return;
    const prevIndex = peer.next - 1;
    const prevTerm = s.log.termAt(prevIndex);
    if (prevTerm === undefined) return startSnapshot(s, peer);
    if (feeding.mode === 'probe') {
      if (feeding.paused) return;
      feeding.paused = true;
      return sendAppend(s, peer, prevIndex, prevTerm, true);
    }
    if (peer.next > s.log.lastIndex || !peer.hasRoom) return;
    sendAppend(s, peer, prevIndex, prevTerm, true);
  }
}

function startSnapshot(s: RaftState, peer: Peer): void {
  const { snapshot } = s.log;
  assert(snapshot !== undefined, 'a compacted log has a snapshot');
  peer.becomeSnapshot(snapshot.index, snapshot.term);
  sendChunk(s, peer);
}

/**
 * Sends the peer its next chunk of the snapshot. With `maxBytes` 0, it only asks which byte the peer needs
 * next.
 */
export function sendChunk(s: RaftState, peer: Peer, maxBytes: number = limits.chunkBytes): void {
  const { feeding } = peer;
  const { snapshot } = s.log;
  if (feeding.mode !== 'snapshot' || snapshot === undefined) return;
  // A newer snapshot took the place of the one that was being sent.
  if (snapshot.index !== feeding.index || snapshot.term !== feeding.term) return startSnapshot(s, peer);
  if (maxBytes > 0) feeding.sentRound = s.round;
  s.send(peer.id, {
    kind: 'snapshot',
    index: snapshot.index,
    lastTerm: snapshot.term,
    offset: feeding.offset,
    total: snapshot.data.length,
    data: snapshot.data.subarray(feeding.offset, feeding.offset + maxBytes),
    round: s.round,
  });
}

/**
 * Chooses the follower that campaigns first if the leader is lost. It is the voter with the highest durable
 * index, and on a tie the lowest id, among those that sent a message within an election timeout. If there is
 * none, the leader keeps naming the last successor, which may still receive its heartbeats.
 */
function chooseSuccessor(s: RaftState): ReplicaId | '' {
  let best: Peer | undefined;
  for (const peer of s.otherVoters) {
    if (!peer.voter || s.nowMs - peer.lastHeardMs > s.config.electionTimeoutMs) continue;
    if (best === undefined || peer.match > best.match || (peer.match === best.match && peer.id < best.id))
      best = peer;
  }
  return best?.id ?? (s.otherVoters.some(({ id }) => id === s.successor) ? s.successor : '');
}

/** Begins to transfer the leadership to a voter. Returns false if that is not possible now. */
export function beginTransfer(s: RaftState, to: ReplicaId): boolean {
  const peer = s.otherVoters.find(({ id }) => id === to);
  if (s.role !== 'leader' || s.transfer !== undefined || peer === undefined || !peer.voter) return false;
  if (s.nowMs - peer.lastHeardMs > s.config.electionTimeoutMs) return false;
  s.transfer = { to, deadlineMs: s.nowMs + s.config.electionTimeoutMs, sent: false };
  s.wantAppend = true;
  continueTransfer(s);
  return true;
}

/** Asks the target of a transfer to campaign, once it has the whole log. */
export function continueTransfer(s: RaftState): void {
  const { transfer } = s;
  if (transfer === undefined || transfer.sent) return;
  if (s.peers.get(transfer.to)?.match !== s.log.lastIndex) return;
  transfer.sent = true;
  s.send(transfer.to, { kind: 'timeout-now' });
}
