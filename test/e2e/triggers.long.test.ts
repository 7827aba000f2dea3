/** `every: 1s` on real processes, while the leader is killed 50 times. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { missingToServe } from '../../src/hosting/local/readiness.ts';
import { loadLocalCluster } from '../../src/config/cluster.ts';
import { TestCluster, until } from './harness.ts';
import { startWitness, type Witness } from './triggered.ts';

const KILLS = 50;
const WAIT_MS = 60_000;
const cluster = new TestCluster();
let witness: Witness;

beforeAll(async () => {
  witness = await startWitness(cluster.dir);
  await cluster.up('--workers', '1', '--data-planes', '1', '--isolation', 'none');
});
afterAll(async () => {
  await cluster.close();
  witness.close();
});

const secondsOf = (name: string): number[] =>
  witness
    .callsOf(name)
    .map(({ headers }) => Date.parse(headers['x-baton-tick'] ?? '') / 1_000)
    .toSorted((a, b) => a - b);

it('runs each tick exactly once', { timeout: 1_200_000 }, async () => {
  const local = loadLocalCluster(cluster.dir);
  // On a busy machine a call can outlast its second, and a failover can become an outage. Only `every` is
  // then still complete.
  await cluster.json('deploy', ...witness.flags('every', [{ every: '1s', overlap: 'allow', missed: 'all' }]));
  await cluster.json('deploy', ...witness.flags('defaults', [{ every: '1s' }]), '--min', '1');
  for (let kills = 0; kills < KILLS; kills++) {
    const before = witness.callsOf('every').length;
    await until('a tick', () => witness.callsOf('every').length > before, WAIT_MS);
    const leader = await until('a leader', async () => (await cluster.status()).leader || undefined, WAIT_MS);
    // Every other kill comes in the first milliseconds of a tick, while it is being enqueued.
    if (kills % 2 === 0)
      await new Promise((resolve) => setTimeout(resolve, 1_000 - (Date.now() % 1_000) + kills / 4));
    cluster.kill(cluster.view.replicas.find(({ id }) => id === leader)?.pid ?? 0);
    await until(
      'its restart',
      async () => {
        await cluster.start(leader);
        return (await missingToServe(local)).length === 0;
      },
      WAIT_MS,
    );
  }
  const last = Math.ceil(Date.now() / 1_000);
  const [first = 0] = secondsOf('every');
  const all = Array.from({ length: last - first + 1 }, (_, i) => first + i);
  const ran = (name: string): number[] => secondsOf(name).filter((second) => second <= last);
  await until('the last ticks', () => ran('every').length >= all.length, WAIT_MS).catch(() => undefined);
  const defaults = ran('defaults');
  console.log({
    kills: KILLS,
    ticks: all.length,
    withDefaults: defaults.length,
    of: last - (defaults[0] ?? 0) + 1,
  });
  expect(ran('every')).toEqual(all);
  expect(defaults).toEqual([...new Set(defaults)]);
});
