/**
 * One function cannot take the queue from the others, and commands free its room
 * (docs/operate/repairs.md#a-full-queue).
 */
import { expect, it } from 'vitest';
import type { FunctionUsage } from '../../../src/api/client/client.ts';
import { CallCluster, locationOf, type Sent } from './cluster.ts';

const STORE_BYTES = 500_000;
const body = new Uint8Array(10_000);
const DELAYED: Sent = { headers: { 'x-baton-delay': '30d' } };
const FAILING: Sent = { body, plan: [{ status: 400 }] };
const ALL = { name: 'flood', ended: false, failed: false };

function scenario(name: string, script: (cluster: CallCluster) => Promise<void>): void {
  it(`shares of the queue: ${name}`, async () => {
    const cluster = new CallCluster(1, {}, STORE_BYTES);
    cluster.world.maxBacklog = 60;
    await cluster.run(async () => {
      await cluster.deploy('flood');
      await cluster.deploy('other');
      await script(cluster);
    });
    expect(cluster.world.violations).toEqual([]);
  });
}

/** @returns the accepted calls, and the text of the first refusal */
async function fill(cluster: CallCluster, sent: Sent): Promise<{ ids: string[]; refusal: string }> {
  const ids: string[] = [];
  while (ids.length < 100) {
    const { status, text } = await cluster.post('flood', sent);
    if (status !== 202) return { ids, refusal: text };
    ids.push((JSON.parse(text) as { id: string }).id);
    await cluster.sleep(100);
  }
  return { ids, refusal: '' };
}

async function run(cluster: CallCluster, name: string, sent: Sent = {}): Promise<string> {
  const id = await cluster.submit(name, sent);
  await cluster.status(id, 10);
  return id;
}

const usageOf = async (cluster: CallCluster, name: string): Promise<FunctionUsage | undefined> =>
  (await cluster.api('getQueueUsage', { function: name })).rows[0];
const storedBytes = async ({ store }: CallCluster): Promise<number> => (await store.memory.info()).bytes;
const isKept = async (cluster: CallCluster, id: string | undefined): Promise<boolean> =>
  (await cluster.send(locationOf(id ?? ''))).status === 200;

async function fillStore({ store: { memory } }: CallCluster): Promise<void> {
  let count = 0;
  for (const bytes of [10_000, 100, 0]) {
    const record = { meta: '', expectedSeq: 0, body: new Uint8Array(bytes) };
    while ((await memory.write({ key: `filler.${count++}.a`, ...record })).kind === 'written');
  }
}

for (const [what, sent, count, key] of [
  ['calls', DELAYED, 30, 'leader.maxBacklog'],
  ['bytes', { ...DELAYED, body }, 12, 'queue.maxMiB'],
] as const)
  scenario(`delayed calls stop at half of the ${what}, and cancel --all frees them`, async (cluster) => {
    const { ids, refusal } = await fill(cluster, sent);
    expect(ids).toHaveLength(count);
    expect(refusal).toMatch(new RegExp(`share of the queue.*cancel --all flood.*${key}`));
    expect(await cluster.status(await cluster.submit('other', { body }), 10)).toMatchObject({
      state: 'succeeded',
    });
    expect(await usageOf(cluster, 'flood')).toMatchObject({ open: count, full: true });
    expect((await cluster.api('getStatus', {})).queue).toMatchObject({ isProblem: false, fullBacklogs: 1 });
    expect(await cluster.api('cancelAllCalls', { name: 'flood', until: 0 })).toEqual({
      canceled: count,
      until: 0,
    });
    expect(await cluster.status(ids[0] ?? '')).toMatchObject({ state: 'cancelled' });
    await cluster.until('room', async () => (await cluster.post('flood', sent)).status === 202, 2_000);
  });

scenario('old dead letters are evicted with an event, also those of an earlier term', async (cluster) => {
  const spared = [await run(cluster, 'other', FAILING), await cluster.submit('flood', DELAYED)];
  const ids: string[] = [];
  for (let at = 0; at < 15; at++) ids.push(await run(cluster, 'flood', FAILING));
  await cluster.sleep(6_000);
  cluster.world.leader()?.process?.kill();
  await cluster.until('the count', async () => (await usageOf(cluster, 'flood'))?.deadLetters === 15);
  expect(await isKept(cluster, ids[0])).toBe(true);
  ids.push(...(await fill(cluster, FAILING)).ids);
  await cluster.sleep(1_000);
  expect(ids).toHaveLength(115);
  expect(await storedBytes(cluster)).toBeLessThan(0.41 * STORE_BYTES);
  const kept = await Promise.all([ids[0], ids.at(-1), ...spared].map((id) => isKept(cluster, id)));
  expect(kept).toEqual([false, true, true, true]);
  const query = { after: 0, afterTerm: 0, kinds: ['calls-evicted'], function: 'flood' };
  expect((await cluster.api('listEvents', query)).rows).toHaveLength(1);
  expect(new Set(cluster.arrivals.map(({ id }) => id)).size).toBe(cluster.arrivals.length);
});

scenario('outcomes that wait count for the function that caused them', async (cluster) => {
  await cluster.deploy('flood', { async: { onSuccess: 'other' } });
  await cluster.api('pauseCalls', { name: 'other', paused: true });
  expect((await fill(cluster, {})).refusal).toContain('the backlog of flood is at its share');
  expect((await cluster.post('other')).status).toBe(202);
});

scenario('a purge deletes dead letters, ended calls or all calls, of one function', async (cluster) => {
  const spared = await run(cluster, 'other');
  await run(cluster, 'flood');
  await run(cluster, 'flood', FAILING);
  const waiting = await cluster.submit('flood', DELAYED);
  const running = await cluster.submit('flood', { plan: [{ takesMs: 60_000 }] });
  expect(await cluster.api('purgeCalls', { ...ALL, failed: true })).toEqual({
    open: 0,
    results: 0,
    deadLetters: 1,
  });
  expect(await cluster.api('purgeCalls', { ...ALL, ended: true })).toEqual({
    open: 0,
    results: 1,
    deadLetters: 0,
  });
  expect(await isKept(cluster, waiting)).toBe(true);
  expect(await cluster.api('purgeCalls', ALL)).toMatchObject({ open: 2 });
  await cluster.sleep(65_000);
  expect(await usageOf(cluster, 'flood')).toBeUndefined();
  expect(await Promise.all([waiting, running, spared].map((id) => isKept(cluster, id)))).toEqual([
    false,
    false,
    true,
  ]);
});

const FREEING: Readonly<Record<string, (cluster: CallCluster, id: string) => Promise<unknown>>> = {
  cancel: (cluster, id) => cluster.api('cancelCall', { id }),
  'DELETE of a Location': (cluster, id) => cluster.send(locationOf(id), { method: 'DELETE' }),
  'cancel --all': (cluster) => cluster.api('cancelAllCalls', { name: 'flood', until: 0 }),
  purge: (cluster) => cluster.api('purgeCalls', ALL),
  delete: (cluster) => cluster.delete('flood'),
};

for (const [command, free] of Object.entries(FREEING))
  scenario(`${command} frees room in a store without a free byte`, async (cluster) => {
    const id = await cluster.submit('flood', { ...DELAYED, body });
    await fillStore(cluster);
    await free(cluster, id);
    expect(await storedBytes(cluster)).toBeLessThan(STORE_BYTES - 9_000);
    expect(
      (await cluster.api('listCalls', { function: '', failed: false, limit: 0, before: 0 })).rows,
    ).not.toContainEqual(expect.objectContaining({ state: 'waiting' }));
  });

scenario('deleting a function frees its dead letters, also if its leader dies first', async (cluster) => {
  for (const name of ['flood', 'other']) await run(cluster, name, FAILING);
  await cluster.delete('other');
  await cluster.until('one dead letter', async () => (await storedBytes(cluster)) < 15_000, 2_000);
  await cluster.sleep(6_000);
  cluster.store.kill(8_000);
  await cluster.delete('flood');
  cluster.world.leader()?.process?.kill();
  await cluster.until('none', async () => (await storedBytes(cluster)) < 1_000);
});

scenario('dead letters are retried in a full stream, in batches that fit the share', async (cluster) => {
  for (let at = 0; at < 18; at++) await run(cluster, 'flood', { body, plan: [{ status: 400 }, {}] });
  const filler = { key: 'filler.0.a', meta: '', expectedSeq: 0, body: new Uint8Array(190_000) };
  await cluster.store.memory.write(filler);
  expect((await cluster.api('getStatus', {})).queue?.state).toBe('full');
  const first = await cluster.api('retryFailedCalls', { name: 'flood', until: 0 });
  expect(first.retried).toBe(12);
  for (let { until } = first; until > 0;)
    ({ until } = await cluster.api('retryFailedCalls', { name: 'flood', until }));
  await cluster.until('all results', async () => (await usageOf(cluster, 'flood'))?.results === 18);
});

scenario('a batch of retried dead letters is removed by one request to the store', async (cluster) => {
  const deadLetters = async (name: string): Promise<number> =>
    (await cluster.api('listCalls', { function: name, failed: true, limit: 0, before: 0 })).rows.length;
  await run(cluster, 'other', { plan: [{ status: 400 }] });
  for (let at = 0; at < 25; at++) await run(cluster, 'flood', { plan: [{ status: 400 }, {}] });
  await cluster.api('pauseCalls', { name: 'flood', paused: true });
  await cluster.sleep(1_000);
  cluster.store.removals = 0;
  expect(await cluster.api('retryFailedCalls', { name: 'flood', until: 0 })).toEqual({
    retried: 25,
    until: 0,
  });
  expect(cluster.store.removals).toBe(1);
  expect([await deadLetters('flood'), await deadLetters('other')]).toEqual([0, 1]);
  await cluster.api('pauseCalls', { name: 'flood', paused: false });
  await cluster.until('all results', async () => (await usageOf(cluster, 'flood'))?.results === 25);
});
