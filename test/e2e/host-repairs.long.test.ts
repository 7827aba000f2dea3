/**
 * Bad days of a cluster of hosts: a wrong clock, a setting that does not start, a cloned disk, new addresses,
 * and a lost majority.
 */
import { once } from 'node:events';
import { cpSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { validityProblem } from '../../src/hosting/host/certificates.ts';
import { publicKeysOf } from '../../src/hosting/host/keys.ts';
import { settingsFile } from '../../src/hosting/host/paths.ts';
import { memberRecord, receivedFile } from '../../src/hosting/host/record.ts';
import type { DataPlane, Host, ListHostsReply, Replica } from '../../src/api/client/client.ts';
import { assert } from '../../src/lib/assert.ts';
import { certifyHost } from '../../src/tls/host-certificates.ts';
import { TestHosts, type Serving, type TestHost } from '../setup/hosts.ts';
import { until } from './harness.ts';

const STEP_MS = 300_000;
vi.setConfig({ testTimeout: STEP_MS });
const hosts = new TestHosts();
const [a, b, worker] = [hosts.add(), hosts.add(), hosts.add()];

const listed = async (): Promise<readonly Host[]> => (await a.json<ListHostsReply>('host', 'list')).rows;

beforeAll(async () => {
  const { replicaToken, workerToken } = await a.init();
  await Promise.all([b.join(a, replicaToken, '--replica'), worker.join(a, workerToken)]);
  await a.json('deploy', 'examples/hello.ts');
}, STEP_MS);
beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(hosts.logs())));
afterAll(() => hosts.close());

it('hosts replace certificates that were signed under a clock 40 days ahead', async () => {
  const issuer = receivedFile.read(a.paths)?.config?.replica?.issuer;
  const startWithThem = async (host: TestHost): Promise<void> => {
    await host.kill();
    const config = receivedFile.read(host.paths)?.config;
    assert(issuer !== undefined && config !== undefined, 'the hosts have joined');
    const publicKeys = publicKeysOf(host.paths, memberRecord(host.paths));
    const certificates = await certifyHost(issuer, { ...config, publicKeys }, Date.now() + 40 * 86_400_000);
    receivedFile.write(host.paths, { config, certificates });
    await host.run();
    expect(validityProblem(receivedFile.read(host.paths)?.certificates ?? certificates)).toBeUndefined();
  };
  for (const host of [worker, b]) await startWithThem(host);
});

it('reload goes back from a setting that does not start, also for the next start of the host', async () => {
  const other = createServer().listen(0, worker.address);
  await once(other, 'listening');
  const { port } = other.address() as AddressInfo;
  writeFileSync(settingsFile(worker.paths), `data-plane: { caller: { port: ${port} } }`);
  const { code, stderr } = await worker.baton('host', 'reload');
  expect([code, stderr]).toEqual([1, expect.stringContaining('the previous ones are in effect again')]);
  expect(stderr).toContain('EADDRINUSE');
  await worker.kill();
  expect((await worker.run()).url).toMatch(/:8080$/);
  other.close();
  expect((await worker.json<Serving>('host', 'reload')).url).toContain(`:${port}`);
});

it('a copy of a host is reported, and leaves without the original', async () => {
  const copy = hosts.add();
  onTestFinished(() => copy.kill());
  const filter = (path: string): boolean => !/\.sock$|\/state\/(?!host)/.test(path);
  cpSync(worker.dir, copy.dir, { recursive: true, verbatimSymlinks: true, filter });
  void copy.run().catch(() => undefined);
  await until('the report', async () => (await listed()).some(({ duplicated }) => duplicated), STEP_MS);
  expect((await a.baton('host', 'list')).stderr).toContain('on the copy, run baton host leave --force');
  expect((await a.baton('status')).stdout).toContain(`two machines run as the host ${worker.address}`);
  await copy.json('host', 'leave', '--force');
  await until('its end', async () => !(await listed()).some(({ duplicated }) => duplicated), STEP_MS);
  expect((await listed()).map(({ state }) => state)).toEqual(['active', 'active', 'active']);
});

it('a worker host and a replica host change their addresses', async () => {
  expect((await worker.baton('host', 'set-address', a.address)).stderr).toContain('address of another host');
  const [forWorker, forReplica] = [hosts.add().address, hosts.add().address];
  expect(await worker.json('host', 'set-address', forWorker)).toMatchObject({ address: forWorker });
  expect(await b.json('host', 'set-address', forReplica)).toMatchObject({ address: forReplica });
  const replicas = await a.json<Replica[]>('get', 'replicas');
  const dataPlanes = await a.json<DataPlane[]>('get', 'data-planes');
  expect(replicas.filter(({ voter }) => voter).map(({ grpc }) => grpc)).toEqual([
    `${a.address}:7100`,
    `${forReplica}:7100`,
  ]);
  expect(dataPlanes.map(({ url }) => url)).toContainEqual(expect.stringContaining(forWorker));
});

it('recover is refused beside a majority, and then continues with the survivor and the worker host', async () => {
  expect((await a.baton('host', 'recover', '--force')).stderr).toContain(
    'a majority of the replicas is running',
  );
  await b.kill();
  expect((await a.baton('host', 'recover')).stderr).toContain('--force: missing');
  await a.json('host', 'recover', '--force');
  expect((await listed()).map(({ role, live }) => `${role} ${live}`).sort()).toEqual([
    'replica true',
    'worker true',
  ]);
  await a.json('deploy', 'examples/hello.ts', '--name', 'later');
  expect((await a.baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
  expect(await a.json('host', 'recover', '--force')).toMatchObject({ removed: [] });
});
