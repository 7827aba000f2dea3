/**
 * The speed of an election after NATS has shown that the leader is gone. It takes a few messages and disk
 * writes instead of an election timeout, whichever follower gets that hint first.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { ReplicaId } from '../../../src/lib/ids.ts';
import { TimedReplicas } from './timed.ts';

const PACE = { messageMs: 4, probeMs: 10, diskMs: 5 };

/** The time from the kill until a follower gets its hint. The leader's last messages have arrived by then. */
const hintMs: fc.Arbitrary<number> = fc.oneof(
  fc.integer({ min: 5, max: 20 }),
  fc.integer({ min: 5, max: 120 }),
);

interface Election {
  readonly leader: ReplicaId;
  readonly atMs: number;
}

/** Runs until a leader has lasted for 300 ms, and returns it with the time of its election. */
function elected(replicas: TimedReplicas): Election {
  for (let tries = 0; tries < 10; tries++) {
    replicas.runUntil(5_000, () => replicas.leader !== undefined);
    const { leader, nowMs: atMs } = replicas;
    if (leader === undefined) break;
    replicas.runUntil(300, () => replicas.leader !== leader);
    if (replicas.leader === leader) return { leader, atMs };
  }
  throw new Error('nobody leads for long');
}

/** Kills the leader, and returns the time from the last follower's hint until the next leader may act. */
function elect(seed: number, size: number, hintsMs: readonly number[], proposedMs: number): number {
  const replicas = new TimedReplicas(seed, size, PACE);
  const { leader } = elected(replicas);
  replicas.tell(leader, (raft) => raft.propose(new Uint8Array(1)));
  replicas.pass(proposedMs);
  replicas.kill(leader);
  const killedMs = replicas.nowMs;
  let knownMs = 0;
  for (const [at, id] of replicas.alive.entries()) {
    const atMs = hintsMs[at] ?? 5;
    knownMs = Math.max(knownMs, atMs);
    replicas.after(atMs, () => replicas.tell(id, (raft) => raft.leaderGone(leader, replicas.nowMs)));
  }
  return elected(replicas).atMs - killedMs - knownMs;
}

test.each([3, 5])(
  '%i replicas elect a new leader within 150 ms after all followers know that the old one is gone',
  async (size) => {
    const times = fc.tuple(
      fc.nat(),
      fc.array(hintMs, { minLength: size - 1, maxLength: size - 1 }),
      fc.nat({ max: 12 }),
    );
    await fc.assert(
      fc.property(times, ([seed, hintsMs, proposedMs]) => {
        expect(elect(seed, size, hintsMs, proposedMs)).toBeLessThan(150);
      }),
      { seed: size, numRuns: 500 },
    );
  },
);
