/**
 * The transfer of a snapshot to a follower that needs entries which the leader has compacted. raft.ts calls
 * `onChunk` on the follower, and `onChunkReply` on the leader. A snapshot travels one chunk at a time, and
 * each chunk names its index and term. An interrupted transfer resumes where it was, within the leader's
 * term.
 *
 * Each heartbeat has an empty chunk, which asks for the next byte that the follower needs. Chunks and their
 * replies keep their order, also behind a slow link or disk. So a chunk is lost if the reply to a later round
 * of heartbeats still asks for it, and only then is it sent again.
 */
import type { ReplicaId } from '../../lib/ids.ts';
import { feed, sendChunk } from './feeding.ts';
import { maybeCommit, noteRound } from './quorum.ts';
import { followLeader } from './replication.ts';
import type { RaftState } from './state.ts';
import type { RaftBody } from './types.ts';

type Chunk = Extract<RaftBody, { kind: 'snapshot' }>;
type ChunkReply = Extract<RaftBody, { kind: 'snapshot-reply' }>;

export function onChunkReply(s: RaftState, from: ReplicaId, reply: ChunkReply): void {
  const peer = s.peers.get(from);
  if (s.role !== 'leader' || peer === undefined) return;
  noteRound(s, peer, reply.round);
  const { feeding } = peer;
  if (feeding.mode !== 'snapshot' || feeding.index !== reply.index) return;
  if (reply.installed) {
    peer.acknowledged(reply.index);
    peer.becomeProbe(reply.index + 1);
    maybeCommit(s);
    return feed(s, peer);
  }
  // The follower still asks for the chunk in flight, and its reply is not to a later round, so nothing is
  // lost.
  if (reply.offset === feeding.offset && reply.round <= feeding.sentRound) return;
  feeding.offset = reply.offset;
  sendChunk(s, peer);
}

export function onChunk(s: RaftState, from: ReplicaId, chunk: Chunk): void {
  followLeader(s, from, chunk.round, s.successor);
  const { index, lastTerm } = chunk;
  // The follower has this state already, or is writing it. In the second case the reply waits for the write
  // (`RaftState.send`). The snapshot is not installed again, because the follower may have acknowledged
  // entries after it, which must stay.
  if (index <= s.log.commit) return reply(s, from, chunk, chunk.total, true);
  if (s.log.termAt(index) === lastTerm && index <= s.log.durable) {
    s.log.commitTo(index);
    return reply(s, from, chunk, chunk.total, true);
  }
  let incoming = s.incoming;
  if (incoming === undefined || incoming.index !== index || incoming.term !== lastTerm) {
    incoming = { index, term: lastTerm, total: chunk.total, parts: [], received: 0 };
    s.incoming = incoming;
  }
  if (chunk.offset !== incoming.received) return reply(s, from, chunk, incoming.received, false);
  if (chunk.data.length > 0) incoming.parts.push(chunk.data);
  incoming.received += chunk.data.length;
  if (incoming.received < chunk.total) return reply(s, from, chunk, incoming.received, false);
  s.incoming = undefined;
  s.restoreFrom({ index, term: lastTerm, data: join(incoming.parts, incoming.received) });
  s.matched = index;
  reply(s, from, chunk, chunk.total, true);
}

function reply(s: RaftState, to: ReplicaId, chunk: Chunk, offset: number, installed: boolean): void {
  s.send(to, { kind: 'snapshot-reply', index: chunk.index, offset, installed, round: chunk.round });
}

function join(parts: readonly Uint8Array[], total: number): Uint8Array {
  const whole = new Uint8Array(total);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
