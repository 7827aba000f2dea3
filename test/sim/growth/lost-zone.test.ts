/**
 * WL3: the workers of a lost zone are replaced within seconds, and those that only the leader has lost are
 * not.
 */
import { expect, it } from 'vitest';
import { HostsCluster, numberOf } from './cluster.ts';

const NAMES = ['a', 'b', 'c', 'd', 'e'];

function play(replicas: number, script: (cluster: HostsCluster) => Promise<void>): Promise<void> {
  const cluster = new HostsCluster(5, { replicas });
  return cluster.play(async () => {
    for (const name of NAMES) await cluster.deploy(name, { min: 1, max: 1 }, true);
    await cluster.sleep(1_000);
    expect(cluster.counts).toEqual([1, 1, 1, 1, 1]);
    await script(cluster);
  });
}

it.each([[[4, 5]], [[3, 4, 5]]])('replaces the idle sandboxes of the lost hosts %j within 7 s', (lost) =>
  play(1, async (cluster) => {
    cluster.unplug(...lost);
    await cluster.sleep(7_000);
    expect(cluster.world.sandboxes.started.size).toBe(NAMES.length + lost.length);
  }),
);

it('serves again within 12 s if the zone had the leader, whose successor has no report from its workers', () =>
  play(3, async (cluster) => {
    const { world } = cluster;
    const leader = numberOf(world.leader()?.id);
    const lostMs = world.nowMs;
    cluster.unplug(leader, 5);
    const isServed = async (name: string): Promise<boolean> =>
      (await cluster.send(`/function/${name}`, { via: world.planes[3] })).status === 200;
    await Promise.all(NAMES.map((name) => cluster.until(name, () => isServed(name))));
    expect(world.nowMs - lostMs).toBeLessThan(12_000);
  }));

it('replaces nothing if the leader’s host has lost its link, although its data plane reaches no other worker', () =>
  play(1, async (cluster) => {
    cluster.unplug(1);
    await cluster.sleep(30_000);
    expect(cluster.world.sandboxes.started.size).toBe(NAMES.length);
  }));

it('replaces nothing while the data plane of another host reaches the silent workers', () =>
  play(1, async (cluster) => {
    cluster.unplug(3, 4, 5);
    for (const { id } of cluster.world.workers) {
      cluster.world.network.join('dp2', id);
      cluster.world.network.join(id, 'dp2');
    }
    await cluster.sleep(30_000);
    expect(cluster.world.sandboxes.started.size).toBe(NAMES.length);
  }));

it('replaces nothing when the leader’s link returns, and the workers reconnect one by one', () =>
  play(1, async (cluster) => {
    const { network, workers, sandboxes } = cluster.world;
    cluster.unplug(1);
    await cluster.sleep(20_000);
    for (const worker of workers.slice(1)) {
      for (const { id } of cluster.members) {
        network.join(worker.id, id);
        network.join(id, worker.id);
      }
      await cluster.sleep(2_000);
    }
    expect(sandboxes.started.size).toBe(NAMES.length);
  }));
