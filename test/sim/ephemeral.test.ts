/** Workers and data planes with `--ephemeral`, as `kubectl scale` stops them. */
import { expect, it } from 'vitest';
import { CallCluster } from './calls/cluster.ts';
import type { SimWorker } from './members.ts';

function scenario(title: string, script: (cluster: CallCluster) => Promise<void>): void {
  it.each([1, 2])(`${title} (seed %i)`, async (seed) => {
    const cluster = new CallCluster(seed, { lyingDisks: false, startMs: 3_000 });
    cluster.world.areEphemeral = true;
    await cluster.run(async () => {
      await cluster.deploy('shop', { min: 1, max: 1, timeoutMs: 60_000 });
      await cluster.until('its sandbox', async () => (await cluster.send('/function/shop')).status === 200);
      await cluster.sleep(5_000);
      await script(cluster);
    });
    expect(cluster.world.violations).toEqual([]);
  });
}

const isBusy = ({ worker }: SimWorker): boolean => worker?.sandboxes.length !== 0;
const busyWorker = ({ world }: CallCluster): SimWorker => world.workers.find(isBusy) as SimWorker;

async function stop({ worker, process }: SimWorker): Promise<void> {
  await worker?.stop();
  process?.kill();
}

async function listed(cluster: CallCluster): Promise<string[]> {
  const lists = [await cluster.api('listWorkers', {}), await cluster.api('listDataPlanes', {})];
  return lists.flatMap(({ rows }) => rows.map(({ id }) => id)).sort();
}

/** Until `work` ends. @returns the longest time that a request took; Infinity if one failed */
async function slowestDuring(cluster: CallCluster, work: Promise<unknown>): Promise<number> {
  let isOver = false;
  void work.then(() => (isOver = true));
  const isUnderWay = (): boolean => !isOver;
  let slowestMs = 0;
  while (isUnderWay()) {
    const startMs = cluster.world.nowMs;
    const { status } = await cluster.send('/function/shop');
    slowestMs = Math.max(slowestMs, status === 200 ? cluster.world.nowMs - startMs : Infinity);
    await cluster.sleep(100);
  }
  return slowestMs;
}

scenario('a worker lets a long request finish, and no request waits for the replacement', async (cluster) => {
  const leaving = busyWorker(cluster);
  const long = cluster.send('/function/shop', { plan: [{ takesMs: 40_000 }], patienceMs: 60_000 });
  await cluster.sleep(100);
  expect(await slowestDuring(cluster, stop(leaving))).toBeLessThan(1_000);
  expect((await long).status).toBe(200);
  await cluster.until('its removal', async () => !(await listed(cluster)).includes(leaving.id), 10_000);
  expect(leaving.state).toMatchObject({ cordoned: false, draining: false });
});

scenario('a new leader continues the drain', async (cluster) => {
  const stopped = stop(busyWorker(cluster));
  await cluster.sleep(500);
  cluster.world.leader()?.process?.kill();
  expect(await slowestDuring(cluster, stopped)).toBeLessThan(1_000);
});

scenario('the last worker does not wait for a drain that cannot succeed', async (cluster) => {
  const last = busyWorker(cluster);
  await Promise.all(cluster.world.workers.filter((one) => one !== last).map(stop));
  const startMs = cluster.world.nowMs;
  await stop(last);
  expect(cluster.world.nowMs - startMs).toBeLessThan(3_000);
});

scenario(
  'those that stop are listed again when they return, and those that crash stay listed',
  async (cluster) => {
    const { world } = cluster;
    for (const { process } of [world.workers[0], world.planes[0]].flatMap((one) => one ?? []))
      process?.kill();
    await stop(world.workers[1] as SimWorker);
    await world.planes[1]?.plane?.stop();
    world.planes[1]?.process?.kill();
    await cluster.sleep(10_000);
    expect(await listed(cluster)).toEqual(['dp1', 'w1']);
    cluster.startAll();
    await cluster.until('their return', async () => (await listed(cluster)).length === 4);
  },
);
