/**
 * Failures of the call store that reads do not show. test/e2e/health.long.test.ts causes them on real
 * servers.
 */
import { expect, it } from 'vitest';
import { headerOf } from '../../../src/data-plane/http/headers.ts';
import type { RecordWrite } from '../../../src/ports/call-store.ts';
import type { Queue } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { CallCluster, locationOf, type Answer } from './cluster.ts';

function scenario(name: string, script: (cluster: CallCluster) => Promise<void>): void {
  it(`the queue: ${name}`, async () => {
    const cluster = new CallCluster(1);
    await cluster.run(() => cluster.deploy('job').then(() => script(cluster)));
    expect(cluster.world.violations).toEqual([]);
  });
}

const queueOf = async (cluster: CallCluster): Promise<Queue | undefined> =>
  (await cluster.api('getStatus', {})).queue;

const untilState = (cluster: CallCluster, state: string, limitMs = 30_000): Promise<void> =>
  cluster.until(
    state,
    () => cluster.sleep(500).then(async () => (await queueOf(cluster))?.state === state),
    limitMs,
  );

async function expectRun(cluster: CallCluster): Promise<void> {
  expect(await cluster.status(await cluster.submit('job'), 20)).toMatchObject({ state: 'succeeded' });
}

scenario('a store that answers reads and no write is unavailable', async (cluster) => {
  await expectRun(cluster);
  cluster.store.isReadOnly = true;
  await cluster.sleep(20_000);
  for (let i = 0; i < 3; i++)
    expect(await queueOf(cluster)).toMatchObject({ state: 'unavailable', isProblem: true });
  cluster.store.isReadOnly = false;
  await untilState(cluster, 'ok');
});

for (const fault of ['isOutOfStorage', 'refusesFollowers'] as const)
  scenario(`a store that responds and runs no call is unavailable: ${fault}`, async (cluster) => {
    await expectRun(cluster);
    cluster.store[fault] = true;
    cluster.store.kill(100);
    await cluster.sleep(15_000);
    for (let i = 0; i < 3; i++)
      expect(await queueOf(cluster)).toMatchObject({ state: 'unavailable', isProblem: true });
    cluster.store[fault] = false;
    await untilState(cluster, 'ok');
    await expectRun(cluster);
  });

scenario('a silent copy is reported with its server', async (cluster) => {
  await expectRun(cluster);
  cluster.store.silentCopies = ['n3'];
  await untilState(cluster, 'degraded');
  expect((await queueOf(cluster))?.message).toContain('NATS server n3');
  cluster.store.silentCopies = [];
  expect(await queueOf(cluster)).toMatchObject({ state: 'ok', isProblem: false });
});

for (const later of [1, 40])
  scenario(`a stream that went back is reported, and the next ${later} calls run`, async (cluster) => {
    const writes: RecordWrite[] = [];
    cluster.store.onWrite = (write) => void writes.push(write);
    await cluster.submit('job', { headers: { 'x-baton-delay': '1h' } });
    await cluster.sleep(4_000);
    const copy = [...writes];
    for (let i = 0; i < 5; i++) await expectRun(cluster);
    await cluster.sleep(4_000);
    await cluster.store.rewind(copy);
    const ids = await Promise.all(Array.from({ length: later }, () => cluster.submit('job')));
    await untilState(cluster, 'rewound');
    for (const id of ids) expect(await cluster.status(id, 20)).toMatchObject({ state: 'succeeded' });
    await untilState(cluster, 'ok', 70_000);
    cluster.world.leader()?.process?.kill();
    await cluster.sleep(10_000);
    expect(await queueOf(cluster)).toMatchObject({
      state: 'ok',
      message: expect.stringContaining('went back') as string,
    });
  });

scenario(
  'a server that lacks an accepted call does not cause a 404, and an unknown call still gets one',
  async (cluster) => {
    const { store } = cluster;
    store.silentCopies = [];
    await expectRun(cluster);
    store.appliedSeq = (await store.memory.info()).lastSeq;
    const id = await cluster.submit('job');
    const asked = cluster.send(locationOf(id));
    await cluster.sleep(3_000);
    store.appliedSeq = Number.POSITIVE_INFINITY;
    expect((await asked).status).toBe(200);
    expect((await cluster.send(locationOf(id.replace(/.{8}$/, '00000000')))).status).toBe(404);
  },
);

const submit = (cluster: CallCluster): Promise<Answer> => cluster.post('job', { patienceMs: 60_000 });

scenario(
  'a submit waits for its turn at a busy store, and at last is refused for certain',
  async (cluster) => {
    await expectRun(cluster);
    cluster.store.isBusy = true;
    const refused = submit(cluster);
    await cluster.sleep(20_000);
    const accepted = submit(cluster);
    const { status, headers, text } = await refused;
    expect([status, headerOf(headers, 'x-baton-error')]).toEqual([503, 'overloaded']);
    expect(text).toContain('the call was not stored');
    cluster.store.isBusy = false;
    expect((await accepted).status).toBe(202);
    await cluster.sleep(10_000);
    expect(cluster.arrivals).toHaveLength(2);
  },
);

scenario('a refusal says that the call may have been stored only if it was sent', async (cluster) => {
  await expectRun(cluster);
  cluster.store.isReadOnly = true;
  const sent = submit(cluster);
  await cluster.sleep(1_000);
  cluster.store.isBusy = true;
  expect((await sent).text).toContain('the call may have been stored');
  cluster.store.kill(60_000);
  expect((await submit(cluster)).text).toContain('the call was not stored');
});
