/** Placement by volumes, with the real roles (docs/functions/volumes.md). */
import { expect, it } from 'vitest';
import type { VolumeOffer } from '../../src/core/model/volume.ts';
import { CallCluster } from './calls/cluster.ts';

const SHOP = { volumes: ['uploads:media'], queueTimeoutMs: 2_000 };
const UPLOADS: VolumeOffer = {
  name: 'uploads',
  path: '/mnt/uploads',
  allowed: ['shop*'],
  id: 'original',
  fault: '',
  freeBytes: 2 ** 30,
  totalBytes: 2 ** 31,
};

async function offer(
  cluster: CallCluster,
  worker: string,
  changes: Partial<VolumeOffer> = {},
): Promise<void> {
  cluster.world.volumes.set(worker, [{ ...UPLOADS, ...changes }]);
  await cluster.sleep(6_000);
}

async function withVolume(script: (cluster: CallCluster) => Promise<void>): Promise<void> {
  const cluster = new CallCluster(1, { lyingDisks: false });
  await cluster.run(async () => {
    await offer(cluster, 'w2');
    await script(cluster);
  });
  expect(cluster.world.violations).toEqual([]);
}

const counts = ({ world }: CallCluster): number[] =>
  world.alive(world.workers).map(({ worker }) => worker?.sandboxes.length ?? 0);

async function problems(cluster: CallCluster): Promise<string[]> {
  const status = await cluster.api('getStatus', {});
  return status.problems.filter(({ kind }) => kind === 'volume').map(({ message }) => message);
}

const serves = (cluster: CallCluster): Promise<void> =>
  cluster.until('a response', async () => (await cluster.send('/function/shop')).status === 200);

it('a function waits for the worker with its volume, also under a new leader', () =>
  withVolume(async (cluster) => {
    await cluster.deploy('shop', { ...SHOP, min: 2, processes: { jobs: { command: 'work', count: 1 } } });
    await cluster.until('all on one worker', () => counts(cluster).join() === '0,3');
    cluster.world.workers[1]?.process?.kill();
    await cluster.sleep(6_000);
    expect(await problems(cluster)).toContain(
      'shop cannot start: volume uploads on host-2 is unavailable: its worker is not reporting',
    );
    cluster.world.leader()?.process?.kill();
    await cluster.sleep(10_000);
    expect((await cluster.send('/function/shop')).text).toContain('volume uploads is unavailable');
    expect(await problems(cluster)).toEqual([
      'shop cannot start: volume uploads is not offered to shop by any running worker',
    ]);
    expect(counts(cluster)).toEqual([0]);
    cluster.startAll();
    await serves(cluster);
    expect(await problems(cluster)).toEqual([]);
  }));

it('two ids for one name start nothing new, and one shared id uses both hosts', () =>
  withVolume(async (cluster) => {
    await cluster.deploy('shop', { ...SHOP, min: 1 });
    await offer(cluster, 'w1', { id: 'different' });
    await expect(cluster.deploy('shop', { ...SHOP, min: 2 }, true)).rejects.toThrow(
      /volume uploads .* different id/,
    );
    await serves(cluster);
    expect(counts(cluster)).toEqual([0, 1]);
    await offer(cluster, 'w1');
    await cluster.deploy('shop', { ...SHOP, min: 2 });
    await cluster.until('one on each host', () => counts(cluster).join() === '1,1');
  }));

it('a new directory does not replace that of a dead worker', () =>
  withVolume(async (cluster) => {
    await cluster.deploy('shop', { ...SHOP, min: 1 });
    cluster.world.workers[1]?.process?.kill();
    await offer(cluster, 'w1', { id: 'different' });
    expect((await cluster.send('/function/shop')).text).toContain('volume uploads is unavailable');
    expect(counts(cluster)).toEqual([0]);
  }));

it('a cordon that keeps a function from its volume is a problem', () =>
  withVolume(async (cluster) => {
    await cluster.deploy('shop', SHOP);
    await cluster.api('drainWorker', { worker: 'w2' });
    expect((await cluster.send('/function/shop')).text).toContain('volume uploads is unavailable');
    expect(await problems(cluster)).toEqual([
      'shop cannot start: volume uploads is only on cordoned workers',
    ]);
  }));

it('a deployment names the volume that it cannot have', () =>
  withVolume(async (cluster) => {
    await expect(cluster.deploy('blog', SHOP, true)).rejects.toThrow('volume uploads is not offered to blog');
    await offer(cluster, 'w1', { name: 'db' });
    await expect(cluster.deploy('shop', { volumes: ['uploads:media', 'db:data'] }, true)).rejects.toThrow(
      'not on the same worker',
    );
    await offer(cluster, 'w2', { fault: 'its disk does not respond' });
    await expect(cluster.deploy('shop', SHOP, true)).rejects.toThrow(
      'volume uploads on host-2 is unavailable: its disk does not respond',
    );
  }));

it('a deployment without the key keeps the volumes, and an empty list unmounts them', () =>
  withVolume(async (cluster) => {
    const users = async () => (await cluster.api('getStatus', {})).volumes[0]?.functions;
    await cluster.deploy('shop', SHOP);
    await cluster.deploy('shop', { min: 1 });
    expect(await users()).toEqual(['shop']);
    await expect(cluster.deploy('shop', { clone: true })).rejects.toThrow('clones do not work with volumes');
    await cluster.deploy('shop', { volumes: [] });
    expect(await users()).toEqual([]);
  }));
