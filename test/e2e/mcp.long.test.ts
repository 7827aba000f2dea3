/**
 * examples/mcp behind `access: jwt`, with both generations of the official client. Its issuer has only the
 * metadata of RFC 8414. Needs the npm registry.
 */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { Issuer } from '../fixtures/issuer.ts';
import { Folder } from '../unit/cli/folder.ts';
import { TestCluster, until } from './harness.ts';

const WAIT_MS = 300_000;
const CLIENTS = { '@modelcontextprotocol/sdk': '1.32.3', '@modelcontextprotocol/client': '2.6.0' };

/**
 * Logs in as a user's browser would. It then calls a tool once, or until the file `stop` exists, and logs in
 * again if it must.
 */
const CLIENT = `
import dns from 'node:dns';
import { existsSync, writeFileSync } from 'node:fs';
const [generation, url, repeats] = process.argv.slice(2);
const { lookup } = dns;
dns.lookup = (host, ...rest) => lookup('127.0.0.1', ...rest);
const { Client, StreamableHTTPClientTransport } = generation === '2'
  ? await import('@modelcontextprotocol/client')
  : { ...(await import('@modelcontextprotocol/sdk/client/index.js')),
      ...(await import('@modelcontextprotocol/sdk/client/streamableHttp.js')) };
const kept = {};
const redirectUrl = 'http://127.0.0.1/callback';
const authProvider = {
  redirectUrl,
  clientMetadata: { redirect_uris: [redirectUrl] },
  async redirectToAuthorization(login) {
    kept.callback = new URL((await fetch(login, { redirect: 'manual' })).headers.get('location'));
  },
};
for (const name of ['ClientInformation', 'Tokens', 'CodeVerifier']) {
  authProvider['save' + name] = (value) => void (kept[name] = value);
  authProvider[name[0].toLowerCase() + name.slice(1)] = () => kept[name];
}
const newTransport = () => new StreamableHTTPClientTransport(new URL(url), { authProvider });
const newClient = () => new Client({ name: 'test', version: '1' }, { versionNegotiation: { mode: 'auto' } });
const anonymous = newTransport();
await newClient().connect(anonymous).catch((error) => { if (!kept.callback) throw error; });
await anonymous.finishAuth(kept.callback.searchParams.get('code'));
const client = newClient();
const transport = newTransport();
await client.connect(transport);
async function call(name, args) {
  kept.callback = undefined;
  const result = await client.callTool({ name, arguments: args }).catch(async (error) => {
    if (!kept.callback) throw error;
    await transport.finishAuth(kept.callback.searchParams.get('code'));
    results.add('login');
    return client.callTool({ name, arguments: args });
  });
  return result.content[0].text;
}
const results = new Set();
results.add(await call('whoami', {}));
do {
  results.add(await call('add', { a: 2, b: 3 }));
  if (repeats) writeFileSync('calling-' + generation, '');
} while (repeats && !existsSync('stop'));
console.log([...results].join(' '));
await client.close();
`;

const cluster = new TestCluster();
const folder = new Folder();
const run = promisify(execFile);
let issuer: Issuer;
let port = '';

const ADDRESSES = [
  'http://127.0.0.1:PORT/function/tools',
  'http://tools.baton.localhost:PORT/mcp',
  'http://mcp.example.com:PORT',
  'http://shop.example.com:PORT/mcp',
];
const at = (address = ''): string => address.replace('PORT', port);

async function client(...args: string[]): Promise<string> {
  return (await run(process.execPath, ['client.mjs', ...args], { cwd: folder.at('client') })).stdout.trim();
}

async function deploy(scope: string): Promise<void> {
  const settings = [
    `jwt.issuer=${issuer.url}`,
    `jwt.audience=${JSON.stringify(ADDRESSES.map(at))}`,
    `jwt.claims.scope=${scope}`,
    'routes=mcp.example.com,shop.example.com/mcp',
  ].flatMap((setting) => ['--set', setting]);
  await cluster.json('deploy', folder.at('mcp'), '--min', '2', '--access', 'jwt', ...settings);
}

beforeAll(async () => {
  vi.stubEnv('BATON_TEST_REGISTRIES', '1');
  vi.stubEnv('BATON_BUILD_CACHE', folder.at('cache'));
  issuer = await Issuer.start();
  issuer.metadataPath = '/.well-known/oauth-authorization-server';
  cpSync(join(packageRoot(), 'examples/mcp'), folder.at('mcp'), { recursive: true });
  folder.write({
    'client/package.json': JSON.stringify({ dependencies: CLIENTS }),
    'client/client.mjs': CLIENT,
    'shop.js': 'export default () => "a page for any path"',
  });
  await run('npm', ['install', '--no-audit', '--no-fund'], { cwd: folder.at('client') });
  const { dataPlanes } = await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1');
  port = new URL(dataPlanes[0]?.url ?? '').port;
  await cluster.json('deploy', folder.at('shop.js'), '--set', 'routes=shop.example.com');
  await deploy('tools:use');
}, WAIT_MS);

afterAll(async () => {
  vi.unstubAllEnvs();
  issuer.close();
  await cluster.close().finally(() => folder.remove());
}, WAIT_MS);

describe.each(['1', '2'])('the client of SDK %s', (generation) => {
  it.each(ADDRESSES)('logs in at %s, and calls tools as its user', async (address) => {
    expect(await client(generation, at(address))).toBe('ann 5');
  });
});

it('loses no call to a restart of its two sandboxes', { timeout: WAIT_MS }, async () => {
  const clients = Promise.all(['1', '2'].map((generation) => client(generation, at(ADDRESSES[0]), 'repeat')));
  const isCalling = (generation: number): boolean => existsSync(folder.at(`client/calling-${generation}`));
  await until('the first calls', () => isCalling(1) && isCalling(2), 60_000);
  await cluster.json('restart', 'tools').finally(() => folder.write({ 'client/stop': '' }));
  expect(await clients).toEqual(['ann 5', 'ann 5']);
});

it(
  'has the client of SDK 2 log in again after the required scope has changed',
  { timeout: WAIT_MS },
  async () => {
    for (const name of ['stop', 'calling-2']) rmSync(folder.at(`client/${name}`), { force: true });
    const calls = client('2', at(ADDRESSES[0]), 'repeat');
    const isCalling = (): boolean => existsSync(folder.at('client/calling-2'));
    await until('the first call', isCalling, 60_000);
    await deploy('tools:write');
    for (let call = 0; call < 2; call++) {
      rmSync(folder.at('client/calling-2'));
      await Promise.race([calls, until('a further call', isCalling, 60_000)]);
    }
    folder.write({ 'client/stop': '' });
    expect(await calls).toBe('ann 5 login');
  },
);
