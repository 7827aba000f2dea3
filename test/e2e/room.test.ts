/**
 * Changes on a full worker, and after a host has joined. test/sim/last-sandbox.test.ts and
 * growth/failing-host.test.ts have more cases.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { http, responsesDuring, TestCluster, until } from './harness.ts';

/** Stands for a database whose allow-list lacks a host. Only the worker of that host has this time zone. */
const REFUSED_ZONE = 'Etc/GMT-2';
const APPLICATION = `export default ({ url }) => {
  if (process.env.TZ === '${REFUSED_ZONE}') return new Response('no pg_hba.conf entry', { status: 500 });
  if (!url.endsWith('/events')) return new Response(process.env.VERSION);
  const endless = new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from('data: hello\\n\\n')) });
  return new Response(endless, { headers: { 'content-type': 'text/event-stream' } });
};`;

const cluster = new TestCluster();
const file = join(cluster.dir, 'application.mjs');

const up = (workers: number): Promise<unknown> =>
  cluster.up('--replicas', '1', '--data-planes', '1', '--workers', `${workers}`);
const urlOf = (name: string): string => `${cluster.view.dataPlanes[0]?.url}/function/${name}`;
const deploy = (name: string, version: string, ...flags: string[]): Promise<unknown> =>
  cluster.json('deploy', file, '--name', name, '--env', `VERSION=${version}`, ...flags);

beforeAll(async () => {
  await up(1);
  writeFileSync(file, APPLICATION);
  await cluster.reconstructed();
});

afterAll(() => cluster.close());

it('a rollback takes effect under load, although the function fits only once', async () => {
  const [worker] = await cluster.json<{ memoryMib: number }[]>('get', 'workers');
  await deploy('large', 'good', '--set', `memory=${Math.ceil(0.6 * (worker?.memoryMib ?? 0))}Mi`);
  await deploy('large', 'bad');
  const subscription = http(`${urlOf('large')}/events`);

  const { result, responses } = await responsesDuring([urlOf('large')], () =>
    cluster.run('rollback', 'large'),
  );

  expect(result).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining('did not confirm') as unknown,
  });
  expect([...new Set(responses)]).toEqual(['200 bad', '200 good']);
  expect(await subscription).toMatchObject({ status: 200, body: 'data: hello\n\n' });
});

it('a function with max 1 stays on its host through a deployment and a restart, although an empty one has joined', async () => {
  await deploy('other', '1', '--min', '1');
  await deploy('orders', '1', '--min', '1', '--max', '1');
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('TZ', REFUSED_ZONE);
  vi.stubEnv('BATON_HOST_NAME', 'joined');
  await up(2);
  const advice = await until('the advice to move', async () => (await cluster.status()).uneven);
  expect(advice.functions).toEqual(['other']);

  await deploy('orders', '2');
  expect(await http(urlOf('orders'))).toMatchObject({ status: 200, body: '2' });
  await cluster.json('restart', 'orders');
  expect(await http(urlOf('orders'))).toMatchObject({ status: 200, body: '2' });
});
