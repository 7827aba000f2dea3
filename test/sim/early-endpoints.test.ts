/** Many cold starts at one of two data planes. */
import { describe, expect, it } from 'vitest';
import { CallCluster } from './calls/cluster.ts';

const NAMES = Array.from({ length: 48 }, (_, n) => `f${n}`);
const BEACON_MS = 200;
/** For a message on the bus. */
const TRAVEL_MS = 60;

const endpointCounts = ({ world }: CallCluster): (number | undefined)[] =>
  world.planes.map(({ plane }) => plane?.endpoints.length);

/** @returns the time until the response */
async function call(cluster: CallCluster, name: string, dataPlane: number): Promise<number> {
  const { world } = cluster;
  const sentMs = world.nowMs;
  expect((await cluster.send(`/function/${name}`, { via: world.planes[dataPlane] })).status).toBe(200);
  return world.nowMs - sentMs;
}

/** Runs the script when only the first data plane has the endpoint of the function that it gets. */
async function play(seed: number, script: (cluster: CallCluster, name: string) => Promise<void>, keys = {}) {
  const cluster = new CallCluster(seed, { workers: 4 });
  await cluster.run(async () => {
    await Promise.all(NAMES.map((name) => cluster.deploy(name, keys)));
    await Promise.all(NAMES.slice(0, 36).map((name) => call(cluster, name, 0)));
    for (const name of NAMES.slice(36)) {
      await call(cluster, name, 0);
      await cluster.sleep(20);
      if (new Set(endpointCounts(cluster)).size > 1) return script(cluster, name);
    }
    expect.fail('the other data plane got every endpoint at once');
  });
  expect(cluster.world.violations).toEqual([]);
}

it('the endpoints of functions with sessions reach all data planes at once', async () => {
  await expect(play(1, () => Promise.resolve(), { loadBalancing: 'cookie' })).rejects.toThrow(
    'every endpoint at once',
  );
});

describe.each([1, 2])('with seed %i, a data plane without a request for a function', (seed) => {
  it('learns its endpoint with the next beacon, and then serves it without any replica', () =>
    play(seed, async (cluster, name) => {
      await cluster.sleep(BEACON_MS + TRAVEL_MS);
      for (const { process } of cluster.world.replicas) process?.kill();
      expect(await call(cluster, name, 1)).toBeLessThan(TRAVEL_MS);
    }));

  it('gets the endpoint as soon as a request arrives, and no second sandbox starts', () =>
    play(seed, async (cluster, name) => {
      const [count] = endpointCounts(cluster);
      expect(await call(cluster, name, 1)).toBeLessThan(TRAVEL_MS);
      await cluster.sleep(2_000);
      expect(endpointCounts(cluster)).toEqual([count, count]);
    }));

  it('gets it from the next leader', () =>
    play(seed, async (cluster, name) => {
      cluster.world.leader()?.process?.kill();
      const [count] = endpointCounts(cluster);
      await call(cluster, name, 0);
      await cluster.sleep(10_000);
      expect(endpointCounts(cluster)).toEqual([count, count]);
    }));
});
