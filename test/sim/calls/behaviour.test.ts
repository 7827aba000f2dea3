/**
 * The behaviour of asynchronous calls (docs/functions/jobs.md#asynchronous-calls), in a simulated cluster
 * without random faults.
 */
import { expect, it } from 'vitest';
import { RESULT_NOT_KEPT } from '../../../src/core/model/call.ts';
import { headerOf } from '../../../src/data-plane/http/headers.ts';
import { limits } from '../../../src/lib/limits.ts';
import { CallCluster, locationOf, type Answer, type Sent } from './cluster.ts';

function scenario(name: string, script: (cluster: CallCluster) => Promise<void>, storeBytes?: number): void {
  it(`asynchronous calls: ${name}`, async () => {
    const cluster = new CallCluster(1, {}, storeBytes);
    await cluster.run(() => script(cluster), 900_000);
    expect(cluster.world.violations).toEqual([]);
  });
}

const refusalOf = ({ status, headers }: Answer): string => `${status} ${headerOf(headers, 'x-baton-error')}`;
const delayed = (delay: string): Sent => ({ headers: { 'x-baton-delay': delay } });
const many = <T>(count: number, make: () => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, make));
const queueOf = async (cluster: CallCluster): Promise<string | undefined> =>
  (await cluster.api('getStatus', {})).queue?.state;

scenario(
  '408, 429 and 5xx are retried with a back-off, Retry-After is honoured, and 404 is final',
  async (cluster) => {
    await cluster.deploy('job', { async: { backoffMs: 200 } });
    const plan = [
      { status: 500 },
      { status: 408 },
      { status: 429, headers: [['retry-after', '3']] as const },
      { status: 404 },
    ];
    const id = await cluster.submit('job', { plan });
    expect(await cluster.status(id, 30)).toMatchObject({ state: 'failed', attempts: 4 });
    const [first = 0, second = 0, third = 0, fourth = 0] = cluster.runsOf(id).map(({ atMs }) => atMs);
    expect(second - first).toBeGreaterThanOrEqual(200);
    expect(third - second).toBeGreaterThanOrEqual(400);
    expect(fourth - third).toBeGreaterThanOrEqual(3_000);
  },
);

scenario(
  'a call runs although the leader received its record before reads could find it',
  async (cluster) => {
    const { store } = cluster;
    await cluster.deploy('job');
    await cluster.status(await cluster.submit('job'), 10);
    store.appliedSeq = (await store.memory.info()).lastSeq;
    // A data plane needs no read for a small call that it has accepted itself.
    const id = await cluster.submit('job', { body: new Uint8Array(20_000) });
    await cluster.sleep(1_000);
    expect(cluster.runsOf(id)).toEqual([]);
    store.appliedSeq = Number.POSITIVE_INFINITY;
    expect(await cluster.status(id, 10)).toMatchObject({ state: 'succeeded', attempts: 1 });
  },
);

scenario(
  'async: false refuses asynchronous calls from outside, except on an asynchronous route',
  async (cluster) => {
    const routes = ['shop.example.com', { route: 'shop.example.com/hook', async: true }] as const;
    await cluster.deploy('job', { routes, async: { external: false } });
    await cluster.deploy('first', { async: { onSuccess: 'job' } });
    const host = 'shop.example.com';
    const answers = await Promise.all([
      cluster.post('job'),
      cluster.send('/', { host, headers: { 'x-baton-async': '1' } }),
      cluster.send('/hook', { host, ...delayed('1h') }),
    ]);
    expect(new Set(answers.map(refusalOf))).toEqual(new Set(['403 async-disabled']));
    expect((await cluster.send('/', { host })).status).toBe(200);
    expect((await cluster.send('/hook/parcel', { host, method: 'POST' })).status).toBe(202);
    await cluster.submit('first');
    await cluster.until('the hook and the outcome', () => cluster.arrivals.length === 4);
    expect(cluster.arrivals.filter(({ name }) => name === 'job').map(({ attempt }) => attempt)).toEqual([
      0, 1, 1,
    ]);
  },
);

scenario('invalid delays and unknown functions are refused', async (cluster) => {
  await cluster.deploy('job');
  for (const delay of ['31d', 'soon', '-1s', '2030-01-01T08:00:00', '2026-02-30T08:00:00Z'])
    expect(refusalOf(await cluster.post('job', delayed(delay))), delay).toBe('400 bad-request');
  expect(refusalOf(await cluster.post('nobody'))).toBe('404 unknown-function');
  expect(await cluster.status(await cluster.submit('job', delayed('30d')))).toMatchObject({
    state: 'waiting',
  });
});

scenario(
  'a call that waits for capacity uses no attempt, and a synchronous request overtakes it',
  async (cluster) => {
    await cluster.deploy('job', { concurrency: 1, max: 1, async: { attempts: 1 } });
    const ids = await many(4, () => cluster.submit('job', { plan: [{ takesMs: 12_000 }] }));
    await cluster.until('the first run', () => cluster.arrivals.length > 0);
    const states = await Promise.all(ids.map(async (id) => (await cluster.status(id)).state));
    expect(states.toSorted()).toEqual(['running', 'waiting', 'waiting', 'waiting']);
    expect((await cluster.send('/function/job')).status).toBe(200);
    for (const id of ids)
      expect(await cluster.status(id, 60)).toMatchObject({ state: 'succeeded', attempts: 1 });
    expect(cluster.arrivals.map(({ attempt }) => attempt)).toEqual([1, 0, 1, 1, 1]);
  },
);

scenario(
  'async.concurrency holds through a change of leader, and a backlog delays no other function',
  async (cluster) => {
    await cluster.deploy('slow', { async: { concurrency: 3 } });
    await cluster.deploy('other');
    await many(30, () => cluster.submit('slow', { plan: [{ takesMs: 60_000 }] }));
    await cluster.until('three runs', () => cluster.arrivals.length === 3);
    cluster.world.leader()?.process?.kill();
    expect(await cluster.status(await cluster.submit('other'), 20)).toMatchObject({ state: 'succeeded' });
    expect(cluster.arrivals.filter(({ name }) => name === 'slow')).toHaveLength(3);
  },
);

scenario(
  'a pause outlasts the leader, and a call that it holds beyond maxAge is a dead letter that can be retried',
  async (cluster) => {
    await cluster.deploy('job', { async: { maxAgeMs: 5_000 } });
    await cluster.api('pauseCalls', { name: 'job', paused: true });
    const id = await cluster.submit('job');
    cluster.world.leader()?.process?.kill();
    expect(await cluster.status(id, 8)).toMatchObject({ state: 'waiting', attempts: 0 });
    await cluster.api('pauseCalls', { name: 'job', paused: false });
    expect(await cluster.status(id, 5)).toMatchObject({ state: 'failed', attempts: 0 });
    expect(await cluster.api('retryFailedCalls', { name: 'job', until: 0 })).toEqual({
      retried: 1,
      until: 0,
    });
    expect(await cluster.status(id, 5)).toMatchObject({ state: 'succeeded', attempts: 1 });
  },
);

scenario('a full backlog refuses new calls, still answers a repeat, and drains', async (cluster) => {
  await cluster.deploy('job', { async: { maxBacklog: 5 } });
  const keyed = { headers: { 'idempotency-key': 'a', 'x-baton-delay': '3s' } };
  const id = await cluster.submit('job', keyed);
  await many(4, () => cluster.submit('job', delayed('3s')));
  await cluster.sleep(1_500);
  expect((await many(2, () => cluster.post('job'))).map(refusalOf)).toEqual([
    '503 backlog-full',
    '503 backlog-full',
  ]);
  expect(await cluster.submit('job', keyed)).toBe(id);
  await cluster.until('room', async () => (await cluster.post('job')).status === 202);
});

scenario(
  'a full store refuses new calls, is reported, and drains',
  async (cluster) => {
    await cluster.deploy('job');
    const sent = { ...delayed('5s'), body: new Uint8Array(10_000) };
    await cluster.until('the queue', async () => (await queueOf(cluster)) === 'ok');
    // One function's share cannot fill the store.
    await cluster.store.memory.write({
      key: 'filler.a',
      meta: '',
      expectedSeq: 0,
      body: new Uint8Array(340_000),
    });
    let accepted = 0;
    while ((await cluster.post('job', sent)).status === 202) accepted++;
    expect(await queueOf(cluster)).toBe('full');
    await cluster.until('all calls to run', () => cluster.arrivals.length === accepted);
    await cluster.until('room', async () => (await queueOf(cluster)) === 'ok');
  },
  500_000,
);

scenario('a lost stream is reported by a later leader, and a new one takes calls', async (cluster) => {
  await cluster.deploy('job');
  const id = await cluster.submit('job', delayed('1h'));
  await cluster.sleep(1_000);
  for (const { process } of cluster.world.replicas) process?.kill();
  cluster.store.wipe();
  cluster.startAll();
  await cluster.until('the report', async () => (await queueOf(cluster)) === 'lost');
  const events = { after: 0, afterTerm: 0, kinds: ['queue-lost'], function: '' };
  await cluster.until('the event', async () => (await cluster.api('listEvents', events)).rows.length === 1);
  expect(refusalOf(await cluster.send(locationOf(id)))).toBe('404 unknown-call');
  expect(await cluster.status(await cluster.submit('job'), 10)).toMatchObject({ state: 'succeeded' });
});

scenario(
  'deleting a function cancels its calls, and a new function of that name gets none of them',
  async (cluster) => {
    await cluster.deploy('job');
    const [id = ''] = await many(3, () => cluster.submit('job', delayed('3s')));
    expect(await cluster.delete('job')).toMatchObject({ cancelledCalls: 3 });
    await cluster.deploy('job');
    await cluster.sleep(4_000);
    expect(await cluster.status(id)).toMatchObject({ state: 'cancelled' });
    expect(cluster.arrivals).toEqual([]);
  },
);

scenario('a result expires after keepResults, and its idempotency key is free again', async (cluster) => {
  await cluster.deploy('job', { async: { keepResultsMs: 2_000 } });
  const headers = { 'idempotency-key': 'a' };
  const id = await cluster.submit('job', { headers });
  await cluster.status(id, 10);
  expect(refusalOf(await cluster.post('job/other', { headers }))).toBe('422 idempotency-key-reused');
  await cluster.sleep(2_100);
  expect(refusalOf(await cluster.send(locationOf(id)))).toBe('404 unknown-call');
  await cluster.status(await cluster.submit('job/other', { headers }), 10);
  expect(cluster.arrivals).toHaveLength(2);
});

scenario(
  'a data plane that stops finishes its calls, and returns one that outlasts its timeout without using an attempt',
  async (cluster) => {
    await cluster.deploy('job', { async: { attempts: 1 } });
    const short = await many(2, () => cluster.submit('job', { plan: [{ takesMs: 50_000 }] }));
    const long = await many(2, () => cluster.submit('job', { plan: [{ isEndless: true }, {}] }));
    await cluster.until('four runs', () => cluster.arrivals.length === 4);
    const { planes } = cluster.world;
    const stopped = Promise.all(planes.map(async ({ plane }) => plane?.stop()));
    await cluster.sleep(30_000);
    expect((await cluster.send('/function/job')).status).toBe(200);
    await stopped;
    for (const { process } of planes) process?.kill();
    cluster.startAll();
    await cluster.sleep(100);
    for (const id of short)
      expect(await cluster.status(id)).toMatchObject({ state: 'succeeded', attempts: 1 });
    for (const id of long)
      expect(await cluster.status(id, 10)).toMatchObject({ state: 'succeeded', attempts: 2 });
  },
);

scenario('a listing has the open calls first, and pages through the ended ones', async (cluster) => {
  await cluster.deploy('job');
  const ended: string[] = [];
  for (let at = 0; at < 12; at++) {
    const id = await cluster.submit('job', { plan: [{ status: at % 4 === 0 ? 400 : 200 }] });
    await cluster.status(id, 10);
    ended.unshift(id);
  }
  const open = await cluster.submit('job', delayed('1h'));
  const listed: string[] = [];
  let before = 0;
  do {
    const page = await cluster.api('listCalls', { function: 'job', failed: false, limit: 2, before });
    listed.push(...page.rows.map(({ id }) => id));
    before = page.before;
  } while (before > 0);
  expect(listed).toEqual([open, ...ended]);
  expect(
    (await cluster.api('listCalls', { function: '', failed: true, limit: 0, before: 0 })).rows,
  ).toHaveLength(3);
});

scenario('a call that finds no capacity within maxAge is a dead letter, and never runs', async (cluster) => {
  await cluster.deploy('job', { concurrency: 1, max: 1, async: { maxAgeMs: 5_000 } });
  await cluster.submit('job', { plan: [{ takesMs: 10_000 }] });
  await cluster.until('the first run', () => cluster.arrivals.length > 0);
  expect(await cluster.status(await cluster.submit('job'), 20)).toMatchObject({
    state: 'failed',
    attempts: 0,
  });
});

scenario(
  'a response that never ends outlasts timeout, and fails at maxAge without a second run',
  async (cluster) => {
    await cluster.deploy('job', { timeoutMs: 1_000, async: { maxAgeMs: 8_000 } });
    const id = await cluster.submit('job', { plan: [{ isEndless: true }] });
    expect(await cluster.status(id, 5)).toMatchObject({ state: 'running' });
    expect(await cluster.status(id, 10)).toMatchObject({ state: 'failed', attempts: 1, status: 504 });
  },
);

scenario('a large response that is cut off after a further timeout is no success', async (cluster) => {
  await cluster.deploy('job', { timeoutMs: 1_000, async: { attempts: 2 } });
  cluster.world.sandboxes.script = () => ({ isEndless: true, body: () => 'x'.repeat(2 ** 20 + 1) });
  expect(await cluster.status(await cluster.submit('job'), 10)).toMatchObject({
    state: 'failed',
    attempts: 2,
    error: expect.stringContaining('raise timeout') as unknown,
  });
});

scenario(
  'a call that ends while the cluster stops does not run again after its result has expired',
  async (cluster) => {
    await cluster.deploy('job', { async: { keepResultsMs: 1_000 } });
    const id = await cluster.submit('job', { plan: [{ takesMs: 3_000 }] });
    await cluster.until('the run', () => cluster.arrivals.length > 0);
    const { replicas, planes, workers } = cluster.world;
    for (const { process } of replicas) process?.kill();
    await Promise.all(planes.map(async ({ plane }) => plane?.stop()));
    for (const { process } of [...planes, ...workers]) process?.kill();
    await cluster.sleep(700_000);
    cluster.startAll();
    await cluster.sleep(10_000);
    expect(refusalOf(await cluster.send(locationOf(id)))).toBe('404 unknown-call');
    expect(cluster.arrivals).toHaveLength(1);
  },
);

it("asynchronous calls: a data plane that starts in an idle cluster keeps to the cluster's backlog limit", async () => {
  const cluster = new CallCluster(1, { dataPlanes: 1 });
  cluster.world.maxBacklog = 5;
  await cluster.run(async () => {
    await cluster.deploy('job');
    await cluster.sleep(5_000);
    for (const { process } of cluster.world.planes) process?.kill();
    cluster.startAll();
    await cluster.sleep(3_000);
    const answers = await many(20, () => cluster.post('job', delayed('1h')));
    expect(answers.filter(({ status }) => status === 202)).toHaveLength(5);
    expect(answers.at(-1)?.text).toContain('leader.maxBacklog');
  });
});

scenario(
  'a result of 1 MiB is whole, and a larger one is an error of a call that has succeeded',
  async (cluster) => {
    await cluster.deploy('job');
    let bytes = 0;
    cluster.world.sandboxes.script = () => ({ body: () => 'x'.repeat(bytes) });
    const resultOf = async (size: number): Promise<{ id: string; answer: Answer }> => {
      bytes = size;
      const id = await cluster.submit('job');
      return { id, answer: await cluster.send(`${locationOf(id)}/result?wait=15s`) };
    };
    expect((await resultOf(limits.callBodyBytes)).answer.text).toHaveLength(limits.callBodyBytes);
    const { id, answer } = await resultOf(limits.callBodyBytes + 1);
    expect(refusalOf(answer)).toBe('410 result-not-kept');
    const ended = { state: 'succeeded', attempts: 1, resultError: RESULT_NOT_KEPT };
    expect(await cluster.status(id)).toMatchObject(ended);
    expect(await cluster.api('getCall', { id })).toMatchObject({ ...ended, result: undefined });
  },
);
