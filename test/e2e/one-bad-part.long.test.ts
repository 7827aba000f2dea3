/** A replica that cannot store artifacts, and a data plane that dies together with the leader. */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { ApiClient } from '../../src/api/client/client.ts';
import { gistOf, Webhook } from '../upkeep/webhook.ts';
import { TestCluster } from './harness.ts';

const WAIT = { timeout: 40_000, interval: 250 };
const cluster = new TestCluster();

beforeAll(() => cluster.up('--workers', '1', '--data-planes', '2', '--isolation', 'none'));
afterAll(() => cluster.close());

const find = (pattern: string): string[] =>
  spawnSync('find', [cluster.dir, '-path', pattern], { encoding: 'utf8' }).stdout.match(/.+/g) ?? [];

function clientOf(replicas: readonly { readonly grpc: string }[]): ApiClient {
  const client = new ApiClient({
    servers: replicas.map(({ grpc }) => grpc),
    token: cluster.token,
    timeoutMs: 20_000,
  });
  onTestFinished(() => client.close());
  return client;
}

async function ageMs(): Promise<number> {
  const { reconstruction } = await clientOf(cluster.view.replicas).call('getStatus', {});
  return reconstruction?.ageMs ?? 0;
}

// Two handovers are at least 2 s apart.
beforeEach(async () => {
  await expect.poll(ageMs, WAIT).toBeGreaterThan(2_000);
});

it.runIf(process.getuid?.() === 0).each(['follower', 'leader'])(
  'one HTTP request uploads more than its replica, a %s, has room for',
  async (role) => {
    const { replicas } = await clientOf(cluster.view.replicas).call('getStatus', {});
    const only = replicas.find((one) => one.role === role);
    const [store = ''] = find(`*/${only?.id}/*artifacts`);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'small', store]);
    onTestFinished(() => void execFileSync('umount', ['--lazy', store]));
    const body = randomBytes(8_000_000);
    const headers = { 'content-type': 'application/octet-stream', authorization: `Bearer ${cluster.token}` };
    const response = await fetch(`${only?.http}/v1/artifacts`, { method: 'POST', headers, body });
    expect(await response.json()).toMatchObject({ digest: createHash('sha256').update(body).digest('hex') });
  },
);

it.each(['follower', 'leader'])(
  'a client uploads through its only replica, a %s that cannot store artifacts',
  async (role) => {
    const { replicas } = await clientOf(cluster.view.replicas).call('getStatus', {});
    const only = replicas.filter((one) => one.role === role).slice(0, 1);
    const [store = ''] = find(`*/${only[0]?.id}/*artifacts`);
    renameSync(store, `${store}.kept`);
    writeFileSync(store, '');
    onTestFinished(() => {
      rmSync(store);
      renameSync(`${store}.kept`, store);
    });
    const bytes = randomBytes(8_000_000);
    const digest = createHash('sha256').update(bytes).digest('hex');
    expect(await clientOf(only).upload(bytes, digest)).toMatchObject({ digest, bytes: bytes.length });
    expect(find(`*/artifacts/${digest}*`)).toHaveLength(2);
  },
);

it('the next leader reports a data plane that died with the last one, until it is forgotten', async () => {
  const chat = new Webhook();
  await chat.open();
  onTestFinished(() => chat.close());
  await cluster.json('alerts', 'add', 'chat', chat.url, '--after', '1s');
  // The table of processes is written once a second, from the first change of a cluster on.
  const client = clientOf(cluster.view.replicas);
  const writtenMs = (await ageMs()) + 3_000;
  await expect.poll(ageMs, WAIT).toBeGreaterThan(writtenMs);
  const { leader } = await client.call('getStatus', {});
  for (const { id, pid } of [...cluster.view.replicas, ...cluster.view.dataPlanes])
    if (id === leader || id === 'dp2') process.kill(pid, 'SIGKILL');
  const gists = (): string => chat.messages.map(gistOf).join();
  await expect.poll(gists, WAIT).toContain('firing data-plane/dp2');
  expect((await client.call('getStatus', {})).problems).toContainEqual(
    expect.objectContaining({ kind: 'unreported', subject: 'dp2' }),
  );
  await client.call('forgetProcesses', { ids: ['dp2'] });
  await expect.poll(gists, WAIT).toContain('resolved data-plane/dp2');
});
