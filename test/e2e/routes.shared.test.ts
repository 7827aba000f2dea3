/** Routes in a real cluster: a project on one domain, called through both data planes. */
import { once } from 'node:events';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { antClient, ask, closeAll, writeGrpcProgram } from '../fixtures/grpc-service.ts';
import { Folder } from '../unit/cli/folder.ts';
import { DevProcess } from './dev-process.ts';
import { until } from './harness.ts';
import { sharedCluster } from './shared.ts';

const ECHO = `export default (request, env, ctx) => {
  const { pathname, search } = new URL(request.url);
  const seen = [env.BATON_FUNCTION, pathname + search, request.headers.get('x-forwarded-prefix') ?? '-'].join(' ');
  if (request.headers.get('upgrade') !== 'websocket') return seen;
  const { socket, response } = ctx.upgradeWebSocket(request);
  socket.addEventListener('message', () => socket.send(seen));
  return response;
};`;
const GRPC = `
const { Server, ServerCredentials } = require('@grpc/grpc-js');
const same = (bytes) => bytes;
const server = new Server();
server.addService(
  { ask: { path: '/test.Ant/Ask', requestDeserialize: same, responseSerialize: same } },
  { ask: ({ request }, answer) => answer(null, request) },
);
server.bindAsync(process.env.HOST + ':' + process.env.PORT, ServerCredentials.createInsecure(), () => undefined);`;

/** `routed-api` has a concurrency limit, so one data plane forwards its requests to the other. */
const project = (web: string, api: string): string => `functions:
  - { name: routed-web, path: ./echo.js, routes: [store.example.com, '*.example.com', Bücher.example${web}] }
  - { name: routed-api, path: ./echo.js, concurrency: 4, routes: [{ route: store.example.com/api, stripPrefix: true }${api}] }
`;

const cluster = sharedCluster();
const folder = new Folder();
const ports = (): number[] => cluster.view.dataPlanes.map(({ url }) => Number(new URL(url).port));
let printed = '';

/** Sends the path as it is. @returns the body, or the status of an error */
function call(port: number, host: string, path: string): Promise<string | number | undefined> {
  return new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path, headers: { host }, agent: false }, (response) => {
      text(response).then(
        (body) => resolve(response.statusCode === 200 ? body : response.statusCode),
        reject,
      );
    }).on('error', reject);
  });
}

async function deploy(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.run('deploy', ...args);
  expect(code, stderr).toBe(0);
  // On a busy machine a data plane may confirm late.
  if (stderr.includes('did not confirm'))
    await until('all data planes to follow', async () => {
      const planes = await cluster.json<{ specIndex: number }[]>('get', 'data-planes');
      return new Set(planes.map(({ specIndex }) => specIndex)).size === 1;
    });
  return stdout;
}

beforeAll(async () => {
  folder.write({ 'echo.js': ECHO, 'baton.yaml': project('', ', moved.example') });
  printed = await deploy(folder.at('baton.yaml'));
});
afterAll(() => {
  closeAll();
  folder.remove();
});

it.each([
  ['store.example.com', '/', 'routed-web / -'],
  ['STORE.example.com.:8443', '/api/orders?page=2', 'routed-api /orders?page=2 /api'],
  ['store.example.com', '/apis', 'routed-web /apis -'],
  ['blog.example.com', '/api', 'routed-web /api -'],
  ['xn--bcher-kva.example', '/healthz', 'routed-web /healthz -'],
  ['store.example.com', '/function/routed-api/./x', 'routed-web /function/routed-api/x -'],
  ['store.example.com', '/api/%2e%2e/admin', 'routed-web /admin -'],
  ['store.example.com', '/%61pi/files/a%2Fb', 'routed-api /files/a%2Fb /api'],
  ['store.example.com', '/api%2Forders', 400],
  ['store.example.com', '/api;v=1', 400],
  ['store.example.com', '/api/..%2Fadmin', 400],
])('%s%s → %s', async (host, path, expected) => {
  for (const port of ports()) expect(await call(port, host, path)).toBe(expected);
});

it('an unknown host gets 404', async () => {
  // During a change of leader it is 503.
  for (const port of ports()) {
    const settled = await until('a leader’s answer', async () => {
      const result = await call(port, 'example.com', '/');
      return result !== 503 && result;
    });
    expect(settled).toBe(404);
  }
});

it('deploy prints the URLs, and get routes lists them', async () => {
  expect(printed).toMatch(/^ {2}http:\/\/store\.example\.com:\d+\/api$/m);
  expect(await cluster.json('get', 'routes', 'store.example.com')).toMatchObject([
    { route: 'store.example.com', function: 'routed-web', stripPrefix: false },
    { route: 'store.example.com/api', function: 'routed-api', stripPrefix: true },
  ]);
});

it('a WebSocket and a gRPC call follow routes', async () => {
  folder.write({ 'grpc/README': '' });
  writeGrpcProgram(folder.at('grpc/main.cjs'), GRPC);
  const flags = ['--name', 'routed-grpc', '--set', 'routes=rpc.example.com/test.Ant'];
  const deployed = await cluster.run(
    'deploy',
    folder.at('grpc'),
    ...flags,
    '--',
    process.execPath,
    'main.cjs',
  );
  expect(deployed.code, deployed.stderr).toBe(0);
  for (const port of ports()) {
    const client = antClient(port, 'rpc.example.com');
    await until('the gRPC route', async () => (await ask(client, 'hi')).replies[0] === 'hi');
    const socket = new WebSocket(`ws://127.0.0.1:${port}/api/chat`, {
      headers: { host: 'store.example.com' },
    });
    await once(socket, 'open');
    socket.send('hi');
    expect(String((await once(socket, 'message'))[0])).toBe('routed-api /chat /api');
    socket.close();
  }
});

it.each([
  ['store.example.com/api', 'belongs to routed-api'],
  ['a.baton.localhost', "under the cluster's domain"],
])('the route %s is refused', async (route, reason) => {
  const { code, stderr } = await cluster.run(
    'deploy',
    folder.at('echo.js'),
    '--name',
    'routed-rival',
    '--set',
    `routes=${route}`,
  );
  expect({ code, stderr }).toEqual({
    code: expect.toSatisfy(Boolean),
    stderr: expect.stringContaining(reason),
  });
});

it('one deployment moves a route, without a new revision', async () => {
  folder.write({ 'baton.yaml': project(', moved.example', '') });
  expect((await deploy(folder.at('baton.yaml'))).match(/revision 1 \(changed routes\)/g)).toHaveLength(2);
  for (const port of ports()) expect(await call(port, 'moved.example', '/')).toBe('routed-web / -');
});

it('baton dev serves them, also under .localhost and after a function is renamed', async () => {
  folder.write({ 'dev/echo.js': ECHO, 'dev/baton.yaml': project('', '') });
  const dev = new DevProcess([folder.at('dev')]);
  try {
    const port = Number(new URL((await dev.urls(2))[0] ?? '').port);
    for (const host of ['store.example.com', 'store.example.com.localhost'])
      expect(await call(port, host, '/api/a')).toBe('routed-api /a /api');
    folder.write({ 'dev/baton.yaml': project('', '').replace('routed-api', 'renamed') });
    await dev.urls(3);
    expect(await call(port, 'store.example.com', '/api/a')).toBe('renamed /a /api');
  } finally {
    await dev.stop();
  }
});
