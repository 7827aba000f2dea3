/** A function with an endless loop in one of its paths, as a module and as a program of one thread. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { FunctionMetrics } from '../../src/api/client/client.ts';
import { http, until } from './harness.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();
const scratch = mkdtempSync(join(tmpdir(), 'baton-hanging-'));

afterAll(() => rmSync(scratch, { recursive: true, force: true }));

const MODULE = `export default ({ url }) => { while (url.endsWith('/loop')); return 'ok'; };`;
const PROGRAM = `require('node:http').createServer(({ url }, response) => {
  while (url === '/loop');
  response.end('ok');
}).listen(process.env.PORT, process.env.HOST);`;

async function deploy(name: string, source: string, command: string[]): Promise<string> {
  const folder = join(scratch, name);
  mkdirSync(folder);
  writeFileSync(join(folder, 'index.js'), source);
  const flags = ['--timeout', '500', '-o', 'json', ...command];
  const { urls } = JSON.parse((await cluster.run('deploy', folder, ...flags)).stdout) as { urls: string[] };
  return urls[0] ?? '';
}

it.concurrent.each([
  ['hung-module', MODULE, []],
  ['hung-program', PROGRAM, ['--', 'node', 'index.js']],
])('%s answers again after one call that hung, and an event says why', async (name, source, command) => {
  const url = await deploy(name, source, command);
  expect((await http(`${url}/loop`)).status).toBe(504);
  for (let call = 0; call < 3; call++) expect((await http(url)).body).toBe('ok');
  await until('the event', async () => {
    const { stdout } = await cluster.run('events', '--function', name, '--kind', 'withdrawn', '--json');
    return stdout.includes('it accepts connections but does not respond');
  });
});

it.concurrent(
  'a sandbox that hangs is replaced although every caller gives up first, and top shows them',
  async () => {
    const url = await deploy('impatient', MODULE, []);
    await until('a first response', async () => (await http(url)).body === 'ok');
    const call = (path: string) => http(`${url}${path}`, { timeoutMs: 300 }).catch(() => undefined);
    expect(await call('/loop')).toBeUndefined();
    await until('a new sandbox', async () => (await call('/'))?.body === 'ok');
    await until('abandoned requests', async () => {
      const rows = await cluster.json<FunctionMetrics[]>('top');
      return rows.some(({ name, metrics }) => name === 'impatient' && (metrics?.recent?.abandoned ?? 0) > 0);
    });
  },
);
