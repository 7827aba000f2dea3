import { expect, it } from 'vitest';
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
