/**
 * The specification of lazy reconstruction (src/core/leader/reconstruction.ts): a new leader learns the
 * sandboxes from the reports of workers, serves cold starts meanwhile, and stops nothing until it has waited
 * for every worker.
 *
 * Each test runs the production cores of the leader and the workers under virtual time (stage.ts). A worker
 * times out after `SUSPICION_MS`, which is also the shortest duration of a reconstruction.
 */
import { describe, expect, it } from 'vitest';
import { Leader } from '../../../src/core/leader/leader.ts';
import type { Endpoint } from '../../../src/core/model/sandbox.ts';
import { sandboxId, workerId, type SandboxId } from '../../../src/lib/ids.ts';
import type { SpecParts } from '../../fixtures/functions.ts';
import { leaderOptions } from './options.ts';
import { Stage, SUSPICION_MS } from './stage.ts';

/** A reconstruction is still in progress this long after the failover. */
const BEFORE_END_MS = SUSPICION_MS - 100;
/** Each worker sends a heartbeat within this time. */
const HEARTBEAT_MS = SUSPICION_MS / 2;

/** Two workers, each with two sandboxes of the function `hello`. Each sandbox has a request in flight. */
class Cluster extends Stage {
  /** The endpoints that the first leader has published. */
  readonly endpoints: readonly Endpoint[];

  constructor(sandboxesPerWorker = 10) {
    super();
    for (const name of ['w1', 'w2']) this.worker(name, { capacity: { sandboxes: sandboxesPerWorker } });
    const { revision } = this.reconstructed().put('hello', 4);
    this.loads = [{ revision, inFlight: 4, queued: 0 }];
    this.run(SUSPICION_MS);
    expect(this.spread()).toEqual({ w1: 2, w2: 2 });
    this.endpoints = this.leader.endpointSnapshot().endpoints;
  }

  /** Replaces the leader. The logs of commands and endpoints then show only the new leader's actions. */
  override failover(): void {
    for (const log of [this.commands, this.published, this.withdrawn]) log.length = 0;
    super.failover();
  }

  /** Replaces the leader. Like a real data plane, this one sends its endpoints before it reports its load. */
  failoverWithSync(): void {
    this.isCutOff = true;
    this.failover();
    this.syncEndpoints(this.endpoints);
    this.isCutOff = false;
  }

  /** From now on, the reports of exactly these workers are lost. */
  loseReportsOf(...names: string[]): void {
    for (const [id, worker] of this.workers) worker.losesReports = names.includes(id);
  }

  /** Lets all reports arrive again, and makes each worker send a hello. */
  reconnect(): void {
    this.loseReportsOf();
    for (const { core } of this.workers.values()) core.onConnected('', this.nowMs);
    this.announce();
  }

  /** Returns the sorted ids of the first leader's sandboxes on these workers. */
  idsOn(...names: string[]): SandboxId[] {
    return this.endpoints.flatMap(({ worker, sandbox }) => (names.includes(worker) ? [sandbox] : [])).sort();
  }

  /** Lets one sandbox of the worker exit, and returns its id. */
  crashSandboxOn(name: string): SandboxId {
    const [id = sandboxId('none')] = this.idsOn(name);
    this.workers.get(workerId(name))?.core.onGone(id, 'exited', '');
    return id;
  }

  /** Deploys the function `cold` without sandboxes, and queues requests for it. */
  queueForCold(queued: number, more: SpecParts = {}): void {
    const { revision } = this.put('cold', 0, { ...more, scaling: { initial: 0 } });
    this.loads = [...this.loads, { revision, inFlight: 0, queued }];
  }

  /** Returns the worker of each ready sandbox of the function. */
  readyOf(name: string): string[] {
    const rows = this.leader.sandboxes().filter((row) => row.function === name && row.state === 'ready');
    return rows.map(({ worker }) => worker);
  }

  /** Runs until the reconstruction has ended, and returns the time that this took. */
  runToEnd(): number {
    const startMs = this.nowMs;
    while (!this.leader.isReconstructed && this.nowMs - startMs < 10 * SUSPICION_MS) this.run(25);
    expect(this.leader.isReconstructed).toBe(true);
    return this.nowMs - startMs;
  }
}

describe('a new leader', () => {
  it('knows the functions, but no worker and no sandbox', () => {
    const cluster = new Cluster();
    cluster.loseReportsOf('w1', 'w2');
    cluster.failover();
    cluster.run(100);
    expect(cluster.leader.scales()).toMatchObject([{ revision: cluster.endpoints[0]?.revision }]);
    expect([cluster.leader.workers(), cluster.leader.sandboxes()]).toEqual([[], []]);
  });

  it('adopts the sandboxes that workers report, and publishes their endpoints without waiting', () => {
    const cluster = new Cluster();
    cluster.failover();
    expect(cluster.leader.isReconstructed).toBe(false);
    expect(cluster.readyOf('hello').sort()).toEqual(['w1', 'w1', 'w2', 'w2']);
    expect(new Set(cluster.leader.endpointSnapshot().endpoints)).toEqual(new Set(cluster.endpoints));
    expect(cluster.published.toSorted()).toEqual(cluster.idsOn('w1', 'w2'));
  });

  it('neither stops nor restarts a sandbox, and withdraws no endpoint', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.runToEnd();
    cluster.run(10 * SUSPICION_MS);
    expect([cluster.commands, cluster.withdrawn]).toEqual([[], []]);
  });

  it('starts no sandbox again that a worker has only counted in its hello', () => {
    const cluster = new Cluster();
    cluster.heldNotices = [];
    cluster.failover();
    cluster.run(BEFORE_END_MS);
    expect(cluster.leader.sandboxes(), 'no inventory has arrived').toEqual([]);
    expect(cluster.commands).toEqual([]);
  });

  it('starts no sandbox again that only a data plane has reported', () => {
    const cluster = new Cluster();
    cluster.loseReportsOf('w2');
    cluster.failoverWithSync();
    cluster.run(BEFORE_END_MS);
    const unconfirmed = cluster.leader.sandboxes().filter(({ state }) => state === 'unconfirmed');
    expect(cluster.commands).toEqual([]);
    expect(unconfirmed.map(({ id }) => id).sort()).toEqual(cluster.idsOn('w2'));
  });

  it('repairs a lost heartbeat by asking the worker for its inventory', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.runToEnd();
    cluster.loseReportsOf('w1');
    const crashed = cluster.crashSandboxOn('w1');
    cluster.run(50);
    cluster.loseReportsOf();
    cluster.heldNotices = [];
    cluster.run(HEARTBEAT_MS);
    expect(cluster.heldNotices).toMatchObject([
      { worker: 'w1', notice: { notice: { kind: 'send-inventory' } } },
    ]);
    expect(cluster.withdrawn).toEqual([]);
    for (const { worker, notice } of cluster.heldNotices) cluster.workers.get(worker)?.core.onNotice(notice);
    cluster.run(25);
    expect(cluster.withdrawn).toEqual([crashed]);
  });
});

describe('during reconstruction, the leader', () => {
  it('starts a sandbox for a queued request as soon as one worker with room has reported', () => {
    const cluster = new Cluster();
    cluster.loseReportsOf('w1', 'w2');
    cluster.failoverWithSync();
    cluster.queueForCold(1);
    cluster.run(100);
    expect(cluster.readyOf('cold')).toEqual([]);
    cluster.worker('w3');
    expect([cluster.readyOf('cold'), cluster.leader.isReconstructed]).toEqual([['w3'], false]);
  });

  it('paces the starts of a revision, because later reports may show that it has sandboxes', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.queueForCold(12);
    cluster.run(50);
    expect(cluster.readyOf('cold')).toHaveLength(1);
    cluster.run(BEFORE_END_MS - 50);
    expect(cluster.readyOf('cold').length).toBeGreaterThan(1);
    expect(cluster.readyOf('cold').length).toBeLessThan(12);
    cluster.reconstructed();
    expect(cluster.readyOf('cold')).toHaveLength(12);
  });

  it('scales nothing down, however short the function’s stable window is', () => {
    const stage = new Stage({ suspicionMs: 10 * SUSPICION_MS });
    stage.worker('w1');
    const scaling = { min: 0, max: 0, stableWindowMs: SUSPICION_MS };
    const { revision } = stage.put('hello', 0, { scaling });
    stage.loads = [{ revision, inFlight: 4, queued: 0 }];
    stage.run(15 * SUSPICION_MS);
    stage.failover();
    stage.loads = [{ revision, inFlight: 1, queued: 0 }];
    stage.run(8 * SUSPICION_MS);
    expect(stage.leader.reconstruction().phase).toBe('known-workers');
    expect(stage.spread()).toEqual({ w1: 4 });
    stage.run(15 * SUSPICION_MS);
    expect(stage.spread()).toEqual({ w1: 1 });
  });

  it('evicts no sandbox, so a cold start on full workers waits for the end', () => {
    const cluster = new Cluster(3);
    const { revision } = cluster.put('other', 0, { scaling: { initial: 0 } });
    cluster.loads = [...cluster.loads, { revision, inFlight: 2, queued: 0 }];
    cluster.run(SUSPICION_MS);
    expect(cluster.spread()).toEqual({ w1: 3, w2: 3 });
    cluster.failover();
    cluster.queueForCold(1);
    cluster.run(BEFORE_END_MS);
    expect([cluster.commands, cluster.withdrawn]).toEqual([[], []]);
    cluster.reconstructed();
    expect(cluster.readyOf('cold')).toHaveLength(1);
    expect(cluster.withdrawn, 'one sandbox was evicted').toHaveLength(1);
  });

  it('starts no sandbox of a function that allows only one instance', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.queueForCold(1, { routing: { stopFirst: true } });
    cluster.run(BEFORE_END_MS);
    expect(cluster.commands).toEqual([]);
    cluster.reconstructed();
    expect(cluster.readyOf('cold')).toHaveLength(1);
  });

  it('starts only the first sandbox of a revision under a quota', () => {
    const cluster = new Cluster();
    cluster.quota('cold', { sandboxes: 5 });
    cluster.failover();
    cluster.queueForCold(3);
    cluster.run(BEFORE_END_MS);
    expect(cluster.readyOf('cold')).toHaveLength(1);
    cluster.reconstructed();
    expect(cluster.readyOf('cold')).toHaveLength(3);
  });

  it('starts no sandbox with a concurrency limit while an unknown data plane may still enforce it', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.queueForCold(1, { routing: { concurrency: 1 } });
    cluster.run(BEFORE_END_MS);
    expect(cluster.commands).toEqual([]);
    // The leases that the last leader gave to data planes run out meanwhile.
    cluster.run(3 * SUSPICION_MS);
    expect(cluster.readyOf('cold')).toHaveLength(1);
  });

  it('starts no background process', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.put('shop', 0, { scaling: { initial: 0, processes: { jobs: { command: 'work', count: 1 } } } });
    cluster.run(BEFORE_END_MS);
    expect(cluster.commands).toEqual([]);
    cluster.reconstructed();
    expect(cluster.leader.sandboxes().filter(({ process }) => process === 'jobs')).toHaveLength(1);
  });

  it('withdraws an endpoint when its worker reports that the sandbox has ended', () => {
    const cluster = new Cluster();
    cluster.failover();
    const crashed = cluster.crashSandboxOn('w1');
    cluster.run(50);
    expect([cluster.withdrawn, cluster.leader.isReconstructed]).toEqual([[crashed], false]);
  });

  it('withdraws a data plane’s endpoint that the worker’s inventory lacks', () => {
    const cluster = new Cluster();
    const crashed = cluster.crashSandboxOn('w1');
    cluster.failover();
    cluster.run(100);
    cluster.withdrawn.length = 0;
    cluster.syncEndpoints(cluster.endpoints);
    cluster.run(25);
    expect([cluster.withdrawn, cluster.leader.isReconstructed]).toEqual([[crashed], false]);
  });

  it('withdraws the endpoints of a worker that is dead', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.loseReportsOf('w2');
    cluster.run(BEFORE_END_MS);
    // This prolongs the reconstruction beyond the timeout of w2.
    cluster.syncEndpoints([], ['w3']);
    cluster.run(BEFORE_END_MS);
    expect(cluster.leader.isReconstructed).toBe(false);
    expect(cluster.withdrawn.toSorted()).toEqual(cluster.idsOn('w2'));
  });
});

describe('reconstruction', () => {
  it('lasts for the timeout of workers even if all known ones have reported, since others may exist', () => {
    const cluster = new Cluster();
    cluster.failover();
    expect(cluster.runToEnd()).toBeGreaterThanOrEqual(SUSPICION_MS);
    expect(cluster.leader.reconstruction().reconciledMs).toBeLessThan(SUSPICION_MS + 100);
  });

  it('waits for the inventory of every live worker', () => {
    const cluster = new Cluster();
    cluster.heldNotices = [];
    cluster.failover();
    cluster.run(5 * SUSPICION_MS);
    expect(cluster.leader.isReconstructed).toBe(false);
    cluster.heldNotices = undefined;
    expect(cluster.runToEnd()).toBeLessThanOrEqual(2 * HEARTBEAT_MS);
  });

  it.each<[string, (cluster: Cluster) => void]>([
    ['in an endpoint', (cluster) => cluster.syncEndpoints(cluster.endpoints)],
    ['by its id', (cluster) => cluster.syncEndpoints([], ['w2'])],
  ])('waits for a worker that only a data plane names %s, until that worker times out', (_how, sync) => {
    const cluster = new Cluster();
    cluster.loseReportsOf('w2');
    cluster.failover();
    cluster.run(BEFORE_END_MS);
    sync(cluster);
    expect(cluster.runToEnd()).toBeGreaterThanOrEqual(SUSPICION_MS);
  });

  it('does not end while the leader has no connection to NATS, because workers cannot report', () => {
    const bus = { up: false, upSinceMs: 0, server: '', others: [] };
    const options = leaderOptions({ fence: { epoch: 1, term: 1 }, suspicionMs: SUSPICION_MS });
    const leader = new Leader(options, [], 0, bus);
    const until = (endMs: number): boolean => {
      for (let nowMs = endMs - 2 * SUSPICION_MS; nowMs <= endMs; nowMs += 25) leader.tick(nowMs);
      return leader.isReconstructed;
    };
    expect(until(2 * SUSPICION_MS)).toBe(false);
    leader.busStatus({ up: true, server: 'n1' }, 2 * SUSPICION_MS);
    expect(until(4 * SUSPICION_MS)).toBe(true);
  });
});

describe('only at the end of reconstruction, the leader', () => {
  it('withdraws the endpoints that no worker has confirmed', () => {
    const cluster = new Cluster();
    cluster.loseReportsOf('w2');
    cluster.failoverWithSync();
    cluster.run(BEFORE_END_MS);
    expect(cluster.withdrawn).toEqual([]);
    cluster.runToEnd();
    expect(cluster.withdrawn.toSorted()).toEqual(cluster.idsOn('w2'));
  });

  it('marks its snapshot as complete, so that data planes drop the endpoints that it lacks', () => {
    const cluster = new Cluster();
    cluster.failover();
    cluster.run(BEFORE_END_MS);
    expect(cluster.leader.endpointSnapshot().complete).toBe(false);
    cluster.runToEnd();
    expect(cluster.leader.endpointSnapshot().complete).toBe(true);
  });

  it('stops the sandboxes of a deleted function', () => {
    const cluster = new Cluster();
    cluster.loads = [];
    cluster.loseReportsOf('w1', 'w2');
    cluster.failover();
    cluster.delete('hello');
    cluster.reconnect();
    cluster.run(BEFORE_END_MS);
    expect([cluster.leader.sandboxes().length, cluster.commands, cluster.published]).toEqual([4, [], []]);
    cluster.run(10 * SUSPICION_MS);
    expect([...cluster.workers.values()].map(({ core }) => core.sandboxes.size)).toEqual([0, 0]);
  });
});

describe('a worker that first reports after the end of reconstruction', () => {
  /** The workers are full, so the leader cannot replace the sandboxes of w2. */
  function withoutW2(): Cluster {
    const cluster = new Cluster(2);
    cluster.loseReportsOf('w2');
    cluster.failover();
    cluster.runToEnd();
    expect(cluster.published.toSorted()).toEqual(cluster.idsOn('w1'));
    return cluster;
  }

  it('has its sandboxes adopted and published like any other', () => {
    const cluster = withoutW2();
    cluster.reconnect();
    cluster.run(SUSPICION_MS);
    expect(cluster.published.toSorted()).toEqual(cluster.idsOn('w1', 'w2'));
    expect([cluster.commands, cluster.withdrawn]).toEqual([[], []]);
  });

  it('has the sandboxes of a deleted function stopped', () => {
    const cluster = withoutW2();
    cluster.loads = [];
    cluster.delete('hello');
    cluster.reconnect();
    cluster.run(10 * SUSPICION_MS);
    expect(cluster.workers.get(workerId('w2'))?.core.sandboxes.size).toBe(0);
    expect(cluster.published.toSorted()).toEqual(cluster.idsOn('w1'));
  });
});
