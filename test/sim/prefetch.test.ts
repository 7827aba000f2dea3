/** A large function with one sandbox, on four hosts. */
import { describe, expect, it } from 'vitest';
import { CallCluster } from './calls/cluster.ts';
import { ARTIFACT } from './clients.ts';
import type { SimWorker } from './members.ts';

const DOWNLOAD_MS = 3_000;
const BYTES = 2_000_000;

async function play(seed: number, script: (cluster: CallCluster) => Promise<void>): Promise<void> {
  const cluster = new CallCluster(seed, { workers: 4, dataPlanes: 1, downloadMs: DOWNLOAD_MS });
  await cluster.run(async () => {
    for (const { disk } of cluster.world.replicas)
      disk.artifacts.set(ARTIFACT, { digest: ARTIFACT, bytes: BYTES });
    await cluster.deploy('shop', { min: 1, artifactBytes: BYTES });
    await script(cluster);
  });
  expect(cluster.world.violations).toEqual([]);
}

const alive = ({ world }: CallCluster): SimWorker[] => world.workers.filter(({ process }) => process?.alive);
const holders = (cluster: CallCluster): SimWorker[] =>
  alive(cluster).filter(({ code }) => code?.digests().length);
const server = (cluster: CallCluster): SimWorker | undefined =>
  alive(cluster).find(({ worker }) => worker?.sandboxes.some(({ state }) => state === 'ready'));

describe.each([1, 2])('with seed %i', (seed) => {
  it('the sandbox is replaced without a download, after each of two lost hosts', () =>
    play(seed, async (cluster) => {
      for (let lost = 0; lost < 2; lost++) {
        await cluster.sleep(4 * DOWNLOAD_MS);
        expect(holders(cluster)).toHaveLength(2);
        server(cluster)?.process?.kill();
        await cluster.until('a replacement', () => server(cluster));
        expect(server(cluster)?.code?.waits).toBe(0);
      }
    }));

  it('a new leader replaces a copy that was lost with its predecessor', () =>
    play(seed, async (cluster) => {
      await cluster.until('two copies', () => holders(cluster).length === 2);
      cluster.world.leader()?.process?.kill();
      holders(cluster)
        .find((worker) => worker !== server(cluster))
        ?.process?.kill();
      expect(holders(cluster)).toHaveLength(1);
      await cluster.until('two copies again', () => holders(cluster).length === 2, 20_000);
    }));
});
