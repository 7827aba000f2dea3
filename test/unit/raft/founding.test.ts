/** RJ6: when an empty replica may take its vote without a leader. */
import { expect, it } from 'vitest';
import type { Raft } from '../../../src/core/raft/raft.ts';
import type { RaftMessage } from '../../../src/core/raft/types.ts';
import { replicaId } from '../../../src/lib/ids.ts';
import { core, MEMBERS } from './core.ts';

function tell(raft: Raft, from: string, term: number, body: RaftMessage['body'], more = {}): void {
  const envelope = { cluster: 'c', epoch: 1, memberHash: raft.membership.foundersHash, commandVersion: 1 };
  const sender = { from: replicaId(from), term, incarnation: { ms: 1, nonce: 1 }, voter: term > 0 };
  raft.step({ ...envelope, ...sender, to: MEMBERS[0], body, ...more }, 0);
}

function answeredIn(...terms: number[]): Raft {
  const raft = core({ voter: false });
  for (const [i, term] of terms.entries())
    tell(raft, `r${i + 2}`, term, {
      kind: 'rejoin-reply',
      nonce: 1,
      confirmedCommit: 0,
      knownIncarnationMs: 0,
    });
  return raft;
}

function founds(raft: Raft): boolean {
  raft.found();
  return raft.status().voter;
}

it('needs the answer of every other founder, in term 0', () => {
  expect([answeredIn(0, 0), answeredIn(0), answeredIn(0, 1)].map(founds)).toEqual([true, false, false]);
});

it('is refused when a member that was added later asks for votes, because it has the data', () => {
  const raft = answeredIn(0, 0);
  const request = { pre: true, lastIndex: 9, lastTerm: 3, hint: false, force: false };
  tell(raft, 'r4', 3, { kind: 'vote-request', ...request }, { hasMembership: true });
  expect(raft.status().refusedMessages).toBe(0);
  expect(founds(raft)).toBe(false);
});
