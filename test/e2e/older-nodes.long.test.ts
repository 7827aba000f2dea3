/**
 * A function may ship an older Node than baton's own, and baton's runtime then runs on it. The releases come
 * from npm's packages of Node, whose archives have the layout of Node's own.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { honoChat } from '../fixtures/hono-chat.ts';
import { replacing, WITHOUT_GLOBALS } from '../fixtures/polyfills.ts';
import { RANDOM_FLAGS, RANDOM_SOURCES, sharedSources, type RandomSample } from '../jails/random-sources.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, TestCluster } from './harness.ts';

const PLATFORM = `${process.platform}-${process.arch}`;
/** The first is the oldest that baton downloads. */
const RELEASES = ['20.19.0', '22.12.0', '24.11.0'];

const HANDLER = `export default async (request) => {
  if (request.method === 'POST') return new Response(request.body);
  return Response.json({ node: process.versions.node, hasTextStream: 'textStream' in request });
};`;
const LAMBDA = `export const handler = async (event) => ({ statusCode: 200, body: process.versions.node + event.rawPath });`;

const { canIsolate } = await examineHost({ runtime: 'crun' });
const cluster = new TestCluster();
const folder = new Folder();

function mirror(release: string): void {
  const flags = ['--silent', '--pack-destination', folder.path];
  const packed = execFileSync('npm', ['pack', ...flags, `node-${PLATFORM}@${release}`], { encoding: 'utf8' });
  const archive = readFileSync(folder.at(packed.trim()));
  const name = `node-v${release}-${PLATFORM}.tar.gz`;
  folder.write({
    [`mirror/v${release}/${name}`]: archive,
    [`mirror/v${release}/SHASUMS256.txt`]: `${createHash('sha256').update(archive).digest('hex')}  ${name}\n`,
  });
}

async function deploy(
  kind: string,
  release: string,
  files: Record<string, string>,
  ...flags: string[]
): Promise<string> {
  const name = `${kind}-${Number.parseInt(release, 10)}`;
  for (const [path, text] of Object.entries({ ...files, '.nvmrc': release }))
    folder.write({ [`${name}/${path}`]: text });
  const { code, stdout, stderr } = await cluster.run(
    'deploy',
    folder.at(name),
    '--name',
    name,
    '--json',
    ...flags,
  );
  expect(code, stderr).toBe(0);
  return (JSON.parse(stdout) as { readonly urls: readonly string[] }).urls[0] ?? '';
}

beforeAll(async () => {
  for (const release of RELEASES) mirror(release);
  vi.stubEnv('NODEJS_ORG_MIRROR', `file://${folder.at('mirror')}`);
  vi.stubEnv('BATON_BUILD_CACHE', folder.at('cache'));
  await cluster.up('--replicas', '1', '--workers', '1', '--data-planes', '1');
}, 300_000);
afterAll(async () => {
  await cluster.close();
  vi.unstubAllEnvs();
  folder.remove();
});

describe.for(RELEASES)('with Node %s', { timeout: 180_000 }, (release) => {
  it('a handler responds, streams, and sees only the members that its Node has', async () => {
    const url = await deploy('handler', release, { 'index.mjs': HANDLER });
    expect(JSON.parse((await http(url)).body)).toEqual({ node: release, hasTextStream: false });
    expect((await http(url, { method: 'POST', body: 'echo' })).body).toBe('echo');
  });

  it('a handler may replace Node’s globals', async () => {
    const url = await deploy('polyfills', release, { 'index.mjs': replacing() + WITHOUT_GLOBALS });
    expect((await http(url)).body).toBe('größe');
    expect((await http(`${url}/json`, { method: 'POST', body: '[1]' })).body).toBe('[1]');
  });

  it('a WebSocket opens behind Hono’s middleware', async () => {
    const url = await deploy('chat', release, { 'index.mjs': honoChat() });
    const socket = new WebSocket(url, {
      origin: 'https://app.test',
      headers: { authorization: 'Bearer key' },
    });
    const [[response]] = await Promise.all([once(socket, 'upgrade'), once(socket, 'open')]);
    expect(response).toMatchObject({ headers: { 'set-cookie': ['before=1; Path=/', 'after=2; Path=/'] } });
    socket.send(Buffer.alloc(1_000));
    expect(String((await once(socket, 'message'))[0])).toBe('1000 bytes');
    socket.close();
  });

  it.runIf(canIsolate)('clones differ in every random source', async () => {
    const keys = ['clone=true', 'allowSharedRandomness=true', 'concurrency=1', 'min=3'];
    const flags = [...keys.flatMap((key) => ['--set', key]), '--env', `NODE_OPTIONS=${RANDOM_FLAGS}`];
    const url = await deploy('random', release, { 'index.mjs': RANDOM_SOURCES }, ...flags);
    const clones = new Map<string, RandomSample>();
    const countClones = async (): Promise<number> => {
      const responses = await Promise.all([http(url), http(url), http(url)]);
      const samples = responses.map(({ body }) => JSON.parse(body) as RandomSample);
      for (const sample of samples) if (sample.isClone) clones.set(sample.sandbox, sample);
      return clones.size;
    };
    await expect.poll(countClones).toBeGreaterThan(1);
    const [one, other] = [...clones.values()] as [RandomSample, RandomSample];
    expect(sharedSources(one, other)).toEqual([]);
  });

  it('a Lambda function responds', async () => {
    const url = await deploy('lambda', release, { 'index.mjs': LAMBDA });
    expect((await http(`${url}/path`)).body).toBe(`${release}/path`);
  });

  it('a handler’s assets have ranges and conditional requests', async () => {
    const url = await deploy('assets', release, {
      'baton.yaml': 'assets: { directory: public }',
      'index.mjs': HANDLER,
      'public/a.txt': 'abcdef',
    });
    expect(JSON.parse((await http(`${url}/code`)).body)).toMatchObject({ node: release });
    const part = await http(`${url}/a.txt`, { headers: { range: 'bytes=1-2' } });
    expect(part).toMatchObject({ status: 206, body: 'bc' });
    const headers = { 'if-none-match': String(part.headers['etag']) };
    expect((await http(`${url}/a.txt`, { headers })).status).toBe(304);
  });
});
