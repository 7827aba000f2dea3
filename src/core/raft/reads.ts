/**
 * ReadIndex (section 6.4 of Ongaro's thesis on Raft): reads that must see every committed change. Such a read
 * waits until an entry of the leader's own term is committed, and until a majority has confirmed a round of
 * heartbeats that began after the read (quorum.ts). There are no reads under a lease. The control plane
 * requests reads through raft.ts, and rejoin.ts uses one to confirm a commit index.
 */
import { limits } from '../../lib/limits.ts';
import type { PendingRead, RaftState } from './state.ts';

/** Queues a read. Returns false if this replica does not lead, or if too many reads wait. */
export function requestRead(s: RaftState, waiter: PendingRead['waiter']): boolean {
  if (s.role !== 'leader' || s.reads.length >= limits.raftProposals) return false;
  // The read waits for the next round of heartbeats, not for one that was sent already.
  s.wantHeartbeat = true;
  s.reads.push({ index: s.log.commit, round: s.round + 1, waiter });
  return true;
}

/** Completes the reads whose round a majority has confirmed. */
export function serveConfirmedReads(s: RaftState): void {
  if (s.log.commit < s.termStartIndex) return;
  while (s.reads.length > 0) {
    const read = s.reads[0];
    if (read === undefined || read.round > s.confirmedRound) return;
    s.reads.shift();
    // A read from before the term's first commit may have a stale index, so it gets at least that of the
    // term's first entry (etcd#7331).
    const index = Math.max(read.index, s.termStartIndex);
    const { waiter } = read;
    if (waiter.kind === 'read') s.readResults.push({ ctx: waiter.ctx, index });
    else
      s.send(waiter.peer, {
        kind: 'rejoin-reply',
        nonce: waiter.nonce,
        confirmedCommit: index,
        knownIncarnationMs: 0,
      });
  }
}
