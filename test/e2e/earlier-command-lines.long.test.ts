/** The real command lines of 0.9 and 0.10 deploy a Lambda project to this release, back it up, and leave it a join token. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { previousProgram, type Release } from '../../cluster/testbed/previous-release.ts';
import type { ClusterStatus, ListJoinTokensReply } from '../../src/api/client/client.ts';
import { BatonClient } from '../../src/wire/gen/baton/api/v1/api.ts';
import { TestHost, TestHosts } from '../setup/hosts.ts';
import { project } from '../unit/packaging/served.ts';
import { http, TestCluster } from './harness.ts';

const cluster = new TestCluster();

function run(release: Release, ...args: string[]): Promise<unknown> {
  return promisify(execFile)(process.execPath, [previousProgram(release), ...args, '--dir', cluster.dir]);
}

beforeAll(async () => {
  for (const release of ['0.9', '0.10'] as const) previousProgram(release);
  await cluster.up('--replicas', '1', '--workers', '1');
}, 900_000);
afterAll(() => cluster.close());

it(
  'their adapters serve a protected route to functions only while it is internal',
  { timeout: 120_000 },
  async () => {
    const directory = project({
      'app.mjs': 'export const handler = async () => ({ statusCode: 200 });',
      'serverless.yml': `service: shop
provider: { name: aws }
functions:
  api: { handler: app.handler, events: [{ http: GET items }, { http: { method: get, path: admin, private: true } }] }`,
    });
    const front = project({
      'front.mjs':
        'export default ({ headers }) => fetch(`${process.env.BATON_URL}/function/shop/admin`, { headers });',
    });
    await cluster.json('deploy', join(front, 'front.mjs'));
    const statusFor = async (headers: Record<string, string> = {}): Promise<number> =>
      (await http(`${cluster.view.dataPlanes[0]?.url}/function/front`, { headers })).status;
    const deploy = ['deploy', directory, '--name', 'shop'];
    await run('0.10', ...deploy, '--access', 'internal');
    expect(await statusFor()).toBe(200);
    await run('0.10', ...deploy, '--access', 'public');
    await run('0.10', 'rollback', 'shop');
    expect(await statusFor()).toBe(403);
    await run('0.9', ...deploy);
    expect([await statusFor(), await statusFor({ 'x-lambda-gateway': '{}' })]).toEqual([403, 403]);
    await run('0.9', ...deploy, '--access', 'internal');
    expect(await statusFor()).toBe(200);
  },
);

it('a backup counts only if its client can read it', { timeout: 120_000 }, async () => {
  const file = join(cluster.dir, 'baton.backup');
  const lastMs = async (): Promise<number> =>
    (await cluster.json<ClusterStatus>('status')).backups?.lastMs ?? 0;
  await expect(run('0.9', 'backup', file)).rejects.toThrow('written by a later version');
  await run('0.9', 'status');
  expect(await lastMs()).toBe(0);
  const sameLibrary = new BatonClient(cluster.view.replicas[0]?.grpc ?? '', credentials.createInsecure());
  onTestFinished(() => sameLibrary.close());
  for (const download of [
    () => run('0.10', 'backup', file),
    () => cluster.json('backup', file),
    () => http(`${cluster.view.replicas[0]?.http}/v1/backup`),
    () => sameLibrary.backup({}).toArray(),
  ]) {
    const before = await lastMs();
    await download();
    expect(await lastMs()).toBeGreaterThan(before);
  }
});

it(
  'after the upgrade of a host, its tokens can be revoked, and backups count over TLS',
  { timeout: 600_000 },
  async () => {
    const hosts = new TestHosts();
    onTestFinished(() => hosts.close());
    const [first, stranger] = [hosts.add({ program: previousProgram('0.10') }), hosts.add()];
    await first.init();
    const { token } = await first.json<{ token: string }>(
      'host',
      'token',
      '--ephemeral',
      '--uses',
      '100000',
      '--expires',
      '365d',
    );
    await first.json('deploy', 'examples/hello.ts', '--set', 'compress=false');
    await first.json('host', 'upgrade', await hosts.pack());
    const upgraded = new TestHost(first.dir, first.address, {});

    const { rows } = await upgraded.json<ListJoinTokensReply>('host', 'token', 'list');
    expect(rows.map(({ uses }) => uses)).toEqual([10, 10, 100_000]);
    await upgraded.json('host', 'token', 'revoke', rows[2]?.id ?? '');
    const joined = await stranger.baton(
      'host',
      'join',
      first.address,
      '--token',
      token,
      ...stranger.setupFlags,
    );
    expect(joined.stderr).toContain('the join token was revoked');

    const file = join(hosts.dir, 'baton.backup');
    const isCounted = async (): Promise<boolean> =>
      (await upgraded.json<ClusterStatus>('status')).backups?.lastMs !== undefined;
    const oldest = new TestHost(first.dir, first.address, { program: previousProgram('0.9') });
    expect((await oldest.baton('backup', file)).stderr).toContain('written by a later version');
    expect(await isCounted()).toBe(false);
    await first.json('backup', file);
    expect(await isCounted()).toBe(true);
  },
);
