/** examples/shop, as its README uses it: in a cluster, and under `baton dev`. */
import { expect, it, onTestFinished } from 'vitest';
import { example } from './cli-mistakes.ts';
import { DevProcess } from './dev-process.ts';
import { http, until, type Answer } from './harness.ts';
import { sharedCluster } from './shared.ts';

const SHOP = example('shop');
const cluster = sharedCluster();

function call(origin: string, path: string, body?: object, headers = {}): Promise<Answer> {
  return http(`${origin}${path}`, {
    headers: { host: 'shop.example.com', ...headers },
    ...(body !== undefined && { method: 'POST', body: JSON.stringify(body) }),
  });
}

async function assertShopWorks(origin: string, key: string, provider: string): Promise<void> {
  // On a busy machine a data plane may confirm the routes and the key late.
  const headers = { 'x-api-key': key };
  await until('the key', async () => (await call(origin, '/hooks/payment', {}, headers)).status === 400);
  expect((await call(origin, '/')).body).toContain('<h1>Shop</h1>');
  expect(JSON.parse((await call(origin, '/api/products')).body)).toHaveLength(2);
  expect(JSON.parse((await call(origin, '/api/orders', { product: 'tea' })).body)).toEqual({
    invoice: 'green tea: 4.50 EUR',
    via: 'shop-api',
  });
  const outsider = await http(`${origin}/function/shop-worker/nightly`);
  expect([outsider.status, outsider.headers['x-baton-error']]).toEqual([404, 'unknown-function']);

  const payment = { order: 7, failAttempts: 1 };
  const queued = { 'x-baton-async': '1', 'idempotency-key': 'payment-7' };
  expect((await call(origin, '/hooks/payment', payment, queued)).status).toBe(401);
  const submit = (): Promise<Answer> => call(origin, '/hooks/payment', payment, { ...queued, ...headers });
  const location = String(await until('the queue', async () => (await submit()).headers['location']));
  const read = async (path: string): Promise<unknown> =>
    JSON.parse((await call(origin, `${location}${path}`, undefined, headers)).body);
  expect(await read('/result?wait=25s')).toEqual({ shipped: 7, provider });
  expect(await read('')).toMatchObject({ state: 'succeeded', attempts: 2 });
}

it('one deployment serves the domain, retries the webhook and schedules the nightly job', async () => {
  await cluster.json('secret', 'set', 'shop-api', '--from-env-file', `${SHOP}/.env`);
  const deployed = await cluster.run('deploy', SHOP);
  expect(deployed.code, deployed.stderr).toBe(0);
  expect(deployed.stdout).toContain('cron 0 3 * * * Europe/Berlin');
  const key = (await cluster.run('key', 'create', 'shop-hook', 'payments')).stdout.trim();
  await assertShopWorks(cluster.view.dataPlanes[0]?.url ?? '', key, 'payments');

  await cluster.json('trigger', 'shop-worker');
  await until('the nightly job', async () =>
    (await cluster.run('logs', 'shop-worker')).stdout.includes('reorder: pot'),
  );
});

it('a preview has its own host, secret and calls, and no schedule', async () => {
  await cluster.json('secret', 'set', 'shop-api', '--from-env-file', `${SHOP}/.env`);
  const deploy = ['deploy', SHOP, '--preview', 'pr-12', '--no-trial'];
  expect((await cluster.run(...deploy)).stderr).toContain('not set: DB_PASSWORD of shop-api--pr-12');
  const deployed = await cluster.run(...deploy, '--env', 'DB_PASSWORD=only-for-the-preview');
  expect(deployed.code, deployed.stderr).toBe(0);
  expect(deployed.stdout).not.toContain('cron');

  const origin = cluster.view.dataPlanes[0]?.url ?? '';
  const order = await until('the route', async () => {
    const answer = await call(origin, '/api/orders', { product: 'tea' }, { host: 'pr-12.shop.example.com' });
    return answer.status === 201 && answer;
  });
  expect(JSON.parse(order.body)).toMatchObject({ via: 'shop-api--pr-12' });

  expect(await cluster.json('preview', 'delete', 'pr-12')).toEqual({
    name: 'pr-12',
    functions: ['api', 'hook', 'web', 'worker'].map((name) => `shop-${name}--pr-12`),
  });
  expect((await cluster.run('secret', 'list')).stdout).not.toContain('pr-12');
});

it('runs under baton dev', async () => {
  const dev = new DevProcess([SHOP]);
  onTestFinished(() => dev.stop());
  const { origin } = new URL((await dev.urls(4))[0] ?? '');
  const key = (await dev.line('shop-hook: call it with')).split(' ').at(-1) ?? '';
  await assertShopWorks(origin, key, 'dev');
});
