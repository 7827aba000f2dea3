/** Logs and charts show that a process is missing, although the present leader has never heard from it. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { http, TestCluster, until, VERSIONED } from './harness.ts';

const cluster = new TestCluster();

beforeAll(async () => {
  await cluster.up();
  const { digest: artifact, entry } = await cluster.upload(VERSIONED);
  const put = await cluster.put('alpha', { artifact, entry });
  expect(put.status, put.body).toBe(200);
  for (const { url } of cluster.view.dataPlanes)
    expect((await http(`${url}/function/alpha`)).status).toBe(200);
});
// Starts the processes that a test has stopped, and waits until all serve.
afterEach(async () => {
  await cluster.up();
});
afterAll(() => cluster.close());

it('names a worker in the logs that did not return from a restart of everything', async () => {
  const [lost, ...workers] = cluster.view.workers;
  cluster.kill(...cluster.pids());
  const { nats, replicas } = cluster.view;
  await cluster.start(...[...nats, ...replicas, ...workers].map(({ id }) => id));
  await until('the logs name it', async () =>
    (await cluster.run('logs', 'alpha')).stderr.includes(`worker ${lost?.id} does not answer`),
  );
  await cluster.start(lost?.id ?? '');
  const { code } = await until('its lines are back', async () => {
    const ran = await cluster.run('logs', 'alpha');
    return !ran.stderr.includes('does not answer') && ran;
  });
  expect(code).toBe(0);
});

it('has gaps in charts for a data plane that did not return from a restart of the replicas', async () => {
  const { replicas, dataPlanes } = cluster.view;
  const history = async (): Promise<{ startMs: number; coverage: string }[]> => {
    const { status, body } = await http(`${replicas[0]?.http}/v1/functions/alpha/history`);
    return status === 200 ? JSON.parse(body).rows : [];
  };
  const { startMs } = await until('a complete period', async () =>
    (await history()).slice(0, -1).find(({ coverage }) => coverage === 'complete'),
  );
  cluster.kill(...[...replicas, ...dataPlanes.slice(0, 1)].map(({ pid }) => pid));
  await cluster.start(...replicas.map(({ id }) => id));
  await cluster.reconstructed();
  expect((await history()).find((row) => row.startMs === startMs)?.coverage).toBe('unknown');
});
