/** Two data planes behind one forwarded port: dp1 has its URL in its file, and dp2 in the variable. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { baton, http, TestCluster, until, type Ran } from './harness.ts';

const cluster = new TestCluster();
const children: ChildProcess[] = [];
const internal = (i: number): string => cluster.view.dataPlanes[i]?.url ?? '';
let forwarded = 0;
const forwarder = createServer((socket) => {
  forwarded++;
  pipeline(socket, connect(Number(new URL(internal(0)).port), '127.0.0.1'), socket, () => undefined);
});
let url = '';

const remote = (...args: string[]): Promise<Ran> =>
  baton(...args, '--server', cluster.view.replicas[0]?.grpc ?? '', '--token', cluster.token ?? '');
const deploy = (...flags: string[]): Promise<Ran> =>
  remote('deploy', join(cluster.dir, 'hello.js'), ...flags);

function startDataPlane(id: string, keys: object, variables: object): void {
  const file = join(cluster.dir, id, 'config.json');
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, 'utf8')) as object), ...keys }));
  const env = { ...process.env, ...variables };
  children.push(
    spawn(process.execPath, [batonProgram(), 'data-plane', '--config', file], { env, stdio: 'ignore' }),
  );
}

async function forwardedDuring(action: () => Promise<void>): Promise<number> {
  const before = forwarded;
  await action();
  return forwarded - before;
}

beforeAll(async () => {
  await once(forwarder.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(forwarder.address() as AddressInfo).port}`;
  url = `http://${address}`;
  await cluster.up('--replicas', '1', '--workers', '1');
  await cluster.json('stop', 'dp1', 'dp2');
  startDataPlane('dp1', { advertiseUrl: `${url}/` }, { BATON_PUBLISHED_ADDRESS: '127.0.0.1:1' });
  startDataPlane('dp2', {}, { BATON_PUBLISHED_ADDRESS: address });
  await until('both report the URL', async () => {
    const rows = await cluster.json<{ url: string; live: boolean }[]>('get', 'data-planes');
    return rows.filter((row) => row.live && row.url === url).length === 2;
  });
  writeFileSync(join(cluster.dir, 'hello.js'), `export default () => 'hello';`);
  expect((await deploy()).code).toBe(0);
});

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL');
  forwarder.close();
  await cluster.close();
});

it('deploy and describe print the shared URL once, and no internal one', async () => {
  const urlsIn = ({ stdout }: Ran): string[] => stdout.match(/http:\S+/g) ?? [];
  const byName = url.replace('127.0.0.1', 'hello.baton.localhost');
  const expected = [`${url}/function/hello`, `${url}/function/hello--next`, byName];
  expect(urlsIn(await deploy('--tag', 'next'))).toEqual(expected);
  expect(await cluster.json('describe', 'hello')).toMatchObject({ urls: [`${url}/function/hello`] });
});

it('invoke calls the advertised URL, unless a flag selects another', async () => {
  const invoke = (...flags: string[]): Promise<number> =>
    forwardedDuring(async () => expect((await remote('invoke', 'hello', ...flags)).stdout).toBe('hello'));
  expect(await invoke()).toBe(1);
  expect(await invoke('--data-plane', 'dp2')).toBe(0);
  expect(await invoke('--url', internal(1))).toBe(0);
});

it('a replica sends a test call to the internal URL', async () => {
  const route = `${cluster.view.replicas[0]?.http}/v1/functions/hello/invoke`;
  const count = await forwardedDuring(async () =>
    expect(JSON.parse((await http(route, { method: 'POST' })).body)).toMatchObject({ body: 'hello' }),
  );
  expect(count).toBe(0);
});

it('invoke refuses a URL with a path', async () => {
  expect((await remote('invoke', 'hello', '--url', `${url}/function`)).stderr).toMatch(
    /--url: not a base URL .* without a path\n$/,
  );
});
