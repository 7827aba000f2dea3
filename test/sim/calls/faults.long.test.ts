import { expect, it } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { assertProperties } from './assert-properties.ts';
import { CallCluster } from './cluster.ts';

it('asynchronous calls keep their properties in 100 seeded runs', { timeout: 900_000 }, async () => {
  await assertProperties(100, 100);
});

it(
  'a call that runs for an hour is delivered once, while leaders and the store are killed',
  { timeout: 900_000 },
  async () => {
    const cluster = new CallCluster(1);
    await cluster.run(async () => {
      await cluster.deploy('job', { timeoutMs: 3_600_000 });
      const id = await cluster.submit('job', { plan: [{ takesMs: 3_500_000 }] });
      await cluster.until('the run', () => cluster.arrivals.length > 0);
      for (let kills = 0; kills < 11; kills++) {
        cluster.world.leader()?.process?.kill();
        cluster.store.kill(30_000);
        cluster.startAll();
        await cluster.sleep(300_000);
      }
      expect(await cluster.status(id, 300)).toMatchObject({ state: 'succeeded', attempts: 1 });
    }, 4_000_000);
    expect(cluster.arrivals).toHaveLength(1);
  },
);

it('a call that loses its data plane in every attempt becomes a dead letter, and can be retried', async () => {
  const cluster = new CallCluster(1);
  await cluster.run(async () => {
    await cluster.deploy('job', { async: { attempts: 1 } });
    const id = await cluster.submit('job', { plan: [{ takesMs: 20_000 }] });
    for (let runs = 1; runs <= limits.lostCallAttempts; runs++) {
      await cluster.until(`run ${runs}`, () => cluster.arrivals.length === runs);
      for (const { process } of cluster.world.planes) process?.kill();
      cluster.startAll();
    }
    await cluster.sleep(1_000);
    expect(await cluster.status(id, 60)).toMatchObject({
      state: 'failed',
      attempts: limits.lostCallAttempts,
    });
    await cluster.api('retryCall', { id });
    expect(await cluster.status(id, 60)).toMatchObject({ state: 'succeeded' });
  });
});
