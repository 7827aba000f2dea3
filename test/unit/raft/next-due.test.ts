/** A replica that is ticked only when it is due misses no deadline. */
import { expect, it } from 'vitest';
import { ELECTION_TIMEOUT_MS } from './core.ts';
import { Duet } from './duet.ts';

function tickWhenDue(duet: Duet): void {
  duet.nowMs = duet.raft.nextDueMs;
  duet.raft.tick(duet.nowMs);
  duet.settle();
}

function leader(): Duet {
  const duet = new Duet();
  duet.elect();
  tickWhenDue(duet);
  duet.acknowledge(0);
  duet.takeAppends();
  return duet;
}

it('a leader is due once per heartbeat', () => {
  const duet = leader();
  const beganMs = duet.nowMs;
  for (let ticks = 0; ticks < 3; ticks++) tickWhenDue(duet);
  expect(duet.takeAppends()).toHaveLength(3);
  expect(duet.nowMs - beganMs).toBe(150);
});

it('a follower is not due before its election timeout, and campaigns then', () => {
  const duet = new Duet();
  tickWhenDue(duet);
  while (duet.raft.role === 'follower') tickWhenDue(duet);
  const [r1] = duet.raft.status().reachable;
  const heartbeat = {
    prevIndex: 0,
    prevTerm: 0,
    entries: [],
    commit: 0,
    round: 1,
    successor: r1 ?? '',
  } as const;
  duet.hear({ kind: 'append', ...heartbeat });
  expect(duet.raft.role).toBe('follower');
  expect(duet.raft.nextDueMs).toBe(duet.nowMs + ELECTION_TIMEOUT_MS);
  tickWhenDue(duet);
  expect(duet.raft.role).toBe('pre-candidate');
});

it('after a long pause a leader sends its heartbeat without stepping down, since replies may be unread', () => {
  const duet = leader();
  duet.raft.heartbeatIfDue(duet.nowMs + 1);
  duet.settle();
  expect(duet.takeAppends()).toEqual([]);
  duet.raft.heartbeatIfDue(duet.nowMs + 3 * ELECTION_TIMEOUT_MS);
  duet.settle();
  expect(duet.takeAppends()).toHaveLength(1);
  expect(duet.raft.role).toBe('leader');
});
