/**
 * Replicas whose main thread is blocked, as by a large table, a garbage collection or a library that loads.
 */
import { describe, expect, it } from 'vitest';
import { controlPlaneDefaults } from '../../src/control-plane/config.ts';
import { replicaId } from '../../src/lib/ids.ts';
import { limits } from '../../src/lib/limits.ts';
import { assertPromisesKept } from './assert-promises.ts';
import { CallCluster } from './calls/cluster.ts';
import type { SimReplica } from './members.ts';
import { drawOptions } from './options.ts';

const { electionTimeoutMs, heartbeatMs, suspicionMs } = controlPlaneDefaults;
const SEED = 1;
const LIMIT_MS = limits.stallTimeouts * electionTimeoutMs;

interface Scene {
  readonly cluster: CallCluster;
  readonly leader: SimReplica;
  readonly followers: readonly SimReplica[];
  /** The highest term of any replica, counted from the leader's. */
  readonly laterTerms: () => number;
}

async function play(script: (scene: Scene) => Promise<void>): Promise<void> {
  const timing = { ...drawOptions(SEED).timing, electionTimeoutMs, heartbeatMs };
  const cluster = new CallCluster(SEED, {
    dataPlanes: 1,
    workers: 1,
    hasKeepAlives: true,
    hasDiskProbes: true,
    timing,
  });
  const { world } = cluster;
  const term = (): number => Math.max(...world.replicas.map((one) => one.controlPlane?.raft().term ?? 0));
  await cluster.run(async () => {
    await cluster.deploy('warm', { min: 1 });
    await cluster.sleep(suspicionMs + 1_000);
    const leader = world.leader();
    if (leader === undefined) throw new Error('no leader');
    const first = term();
    const followers = world.replicas.filter((replica) => replica !== leader);
    await script({ cluster, leader, followers, laterTerms: () => term() - first });
  });
  expect(world.violations).toEqual([]);
}

async function block(cluster: CallCluster, replicas: readonly SimReplica[], forMs: number): Promise<void> {
  for (const { process } of replicas) process?.pause();
  await cluster.sleep(forMs);
  for (const { process } of replicas) process?.resume();
}

describe('with keep-alives', () => {
  it('clusters keep their promises under random faults', () => assertPromisesKept(2, 'blocked'));

  it('a leader that is blocked for many election timeouts keeps its term, its workers and its data planes', () =>
    play(async ({ cluster, leader, laterTerms }) => {
      await block(cluster, [leader], 2 * suspicionMs);
      await cluster.deploy('later');
      await cluster.sleep(suspicionMs);
      expect(laterTerms()).toBe(0);
      const kinds = ['worker-silent', 'worker-dead', 'data-plane-gone'];
      const { rows } = await cluster.api('listEvents', { after: 0, afterTerm: 0, function: '', kinds });
      expect(rows).toEqual([]);
    }));

  it('a leader whose followers are all blocked keeps its term, but does not act meanwhile', () =>
    play(async ({ cluster, leader, followers, laterTerms }) => {
      const blocked = block(cluster, followers, 8 * electionTimeoutMs);
      await cluster.sleep(2 * electionTimeoutMs);
      expect(leader.controlPlane?.leader().kind).toBe('none');
      await blocked;
      await cluster.deploy('later');
      expect(laterTerms()).toBe(0);
    }));

  it('a leader that stays blocked is replaced', () =>
    play(async ({ cluster, leader, laterTerms }) => {
      await block(cluster, [leader], LIMIT_MS + 4 * electionTimeoutMs);
      expect(laterTerms()).toBeGreaterThan(0);
    }));

  it('a leader that hangs in a system call is replaced within two seconds', () =>
    play(async ({ cluster, leader, laterTerms }) => {
      if (leader.process) leader.process.hangs = true;
      leader.process?.pause();
      await cluster.sleep(2_000);
      expect([laterTerms(), cluster.world.leader() !== undefined]).toEqual([1, true]);
    }));

  it('a leader that is blocked again after each moment of work is replaced', () =>
    play(async ({ cluster, leader, laterTerms }) => {
      for (let blocks = 0; blocks < 4; blocks++) {
        await block(cluster, [leader], LIMIT_MS / 2);
        // Too short for a round of heartbeats.
        await cluster.sleep(0.1);
      }
      await cluster.sleep(2 * electionTimeoutMs);
      expect(laterTerms()).toBeGreaterThan(0);
    }));

  it('a blocked leader that is killed is replaced before an election timeout', () =>
    play(async ({ cluster, leader, laterTerms }) => {
      leader.process?.pause();
      await cluster.sleep(4 * electionTimeoutMs);
      leader.process?.kill();
      await cluster.sleep(electionTimeoutMs * 0.8);
      expect([laterTerms(), cluster.world.leader() !== undefined]).toEqual([1, true]);
    }));

  it('a leader whose followers stay blocked steps down', () =>
    play(async ({ cluster, leader, followers }) => {
      await block(cluster, followers, LIMIT_MS + electionTimeoutMs);
      expect(leader.controlPlane?.raft().role).not.toBe('leader');
    }));

  it('a candidate that is blocked while its votes arrive wins its first election', () =>
    play(async ({ cluster, leader, followers: [next], laterTerms }) => {
      if (next === undefined) throw new Error('no follower');
      void leader.controlPlane?.transferLeadership(replicaId(next.id)).catch(() => undefined);
      // The earlier leader learns the new term from the request for its vote.
      while (leader.controlPlane?.raft().role === 'leader') await cluster.sleep(0.05);
      await block(cluster, [next], 6 * electionTimeoutMs);
      await cluster.deploy('later');
      expect([cluster.world.leader()?.id, laterTerms()]).toEqual([next.id, 1]);
    }));
});
