/** A host's ports stay open while its data planes restart, and several data planes serve them like one. */
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ownPortsAt } from '../../src/hosting/host/agent/data-plane-files.ts';
import { configFile, dataPlaneAt, settingsFile, tlsDirectory } from '../../src/hosting/host/paths.ts';
import { limits } from '../../src/lib/limits.ts';
import { callersDuring, post } from '../hosts/callers.ts';
import { TestHosts, type Founded } from '../setup/hosts.ts';
import { http, responsesDuring, until } from './harness.ts';

const LONG_MS = 300_000;
const HANDLER = `let open = 0;
export default async (request, env, ctx) => {
  if (request.method === 'GET') return new Response(new ReadableStream({ start: (body) => body.enqueue(Uint8Array.of(1)) }));
  const crowd = ++open;
  await new Promise((resolve) => setTimeout(resolve, 20));
  open--;
  if (env.CALLS) return fetch(env.BATON_URL + '/function/' + env.CALLS, { method: 'POST', body: 'body' });
  const isRight = (await request.text()) === 'body' && crowd <= Number(env.MOST ?? Infinity);
  return new Response(ctx.sandbox, { status: isRight ? 200 : 500 });
};`;
const PROJECT = `functions:
  - { name: plain, path: handler.js, min: 1 }
  - { name: outer, path: handler.js, min: 1, env: { CALLS: plain } }
  - { name: single, path: handler.js, concurrency: 1, max: 2, env: { MOST: '1' } }
  - { name: sticky, path: handler.js, min: 2, loadBalancing: cookie }
  - { name: rationed, path: handler.js, rateLimit: 10/h }
`;

const hosts = new TestHosts();
const host = hosts.add();
let founded: Founded;
let ca: string;

const urlOf = (name: string): string => `${founded.url}/function/${name}`;
const pidAt = (position: number): number => host.pids()[dataPlaneAt(position)] ?? Number.NaN;

async function assertNoFailure(work: () => Promise<unknown>): Promise<void> {
  const { failures, ...figures } = await callersDuring(['plain', 'outer', 'single'].map(urlOf), ca, work);
  console.log(figures);
  expect(failures.slice(0, 20)).toEqual([]);
  expect(figures.served).toBeGreaterThan(20);
}

async function restart(position: number): Promise<void> {
  const before = pidAt(position);
  process.kill(before, 'SIGTERM');
  await until('another process', () => ![before, Number.NaN].includes(pidAt(position)));
  await untilServes(position);
}

async function untilServes(position: number): Promise<void> {
  const url = `http://${host.address}:${ownPortsAt(position).admin}/readyz?connected`;
  await until('a ready data plane', async () => (await http(url).catch(() => undefined))?.status === 200);
  // Meanwhile the other callers reuse their connections.
  for (let count = 0; count < 5; count++) await post(urlOf('single'), { ca });
}

async function assertSmoothUpgrade(commit: string): Promise<void> {
  const tarball = await hosts.pack((directory) =>
    writeFileSync(join(directory, 'dist/commit'), `${commit}\n`),
  );
  await assertNoFailure(() => host.json('host', 'upgrade', tarball));
}

async function isOpen(port: number): Promise<boolean> {
  const socket = connect(port, host.address);
  const outcome = await once(socket, 'connect').catch(() => undefined);
  socket.destroy();
  return outcome !== undefined;
}

/** The other two data planes are paused meanwhile. */
async function through<T>(position: number, call: () => Promise<T>): Promise<T> {
  const others = [1, 2, 3].filter((other) => other !== position).map(pidAt);
  for (const pid of others) process.kill(pid, 'SIGSTOP');
  try {
    return await call();
  } finally {
    for (const pid of others) process.kill(pid, 'SIGCONT');
  }
}

async function handshake(
  port: number,
  session?: Buffer,
): Promise<{ session: Buffer | undefined; isResumed: boolean }> {
  const socket = connectTls({ host: host.address, port, ca, session, ALPNProtocols: ['http/1.1'] });
  let next: Buffer | undefined;
  await once(
    socket.on('session', (ticket) => (next = ticket)),
    'secureConnect',
  );
  const isResumed = socket.isSessionReused();
  socket.write('GET /healthz HTTP/1.0\r\n\r\n');
  await text(socket);
  return { session: next, isResumed };
}

async function listed(): Promise<string[]> {
  return (await host.json<{ id: string }[]>('get', 'data-planes')).map(({ id }) => id).toSorted();
}

async function setPublicPort(httpsPort: number): Promise<void> {
  writeFileSync(
    settingsFile(host.paths),
    `data-plane: { public: { httpsPort: ${httpsPort}, httpPort: 9080 } }`,
  );
  await host.json('host', 'reload');
}

beforeAll(async () => {
  founded = await host.init();
  ca = readFileSync(join(tlsDirectory(host.paths, 'data-plane'), 'ca.crt'), 'utf8');
  await setPublicPort(9443);
  writeFileSync(join(hosts.dir, 'handler.js'), HANDLER);
  writeFileSync(join(hosts.dir, 'baton.yaml'), PROJECT);
  await host.json('apply', '-f', join(hosts.dir, 'baton.yaml'));
}, LONG_MS);
beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(hosts.logs())));
afterAll(() => hosts.close());

describe('the only data plane', { timeout: LONG_MS }, () => {
  it('restarts ten times, and fails no request', async () => {
    await assertNoFailure(async () => {
      for (let count = 0; count < 10; count++) await restart(1);
    });
  });

  it('serves on while a stream uses up its grace of 10 s', async () => {
    const [stream] = (await once(get(urlOf('plain'), { ca }), 'response')) as [IncomingMessage];
    const ended = text(stream).catch(String);
    const { failures, slowestMs } = await callersDuring([urlOf('plain')], ca, () => restart(1));
    expect([failures, await ended]).toEqual([[], 'Error: aborted']);
    expect(slowestMs).toBeLessThan(9_000);
  });

  it('is upgraded, and fails no request', () => assertSmoothUpgrade('abcdef0'));

  it('leaves new connections to its successor when it crashes', async () => {
    process.kill(pidAt(1), 'SIGKILL');
    await until('its end', () => Number.isNaN(pidAt(1)));
    expect((await post(urlOf('plain'), { ca })).status).toBe(200);
  });

  it('cannot start: the ports close in time, and open again with it', async () => {
    const file = configFile(host.paths, 'data-plane');
    const valid = readFileSync(file);
    const open = (): Promise<boolean[]> => Promise.all([8080, 9443, 9080, 7400].map(isOpen));
    await untilServes(1);
    writeFileSync(file, 'broken: true');
    process.kill(pidAt(1), 'SIGKILL');
    await until('closed ports', async () => !(await open()).includes(true), limits.agentPortsMs + 3_000);
    writeFileSync(file, valid);
    await untilServes(1);
    expect(await open()).not.toContain(false);
  });
});

describe('three data planes', { timeout: LONG_MS }, () => {
  it('start under load, without a restart of the first', async () => {
    const first = pidAt(1);
    await assertNoFailure(() => host.json('host', 'set-data-planes', '3'));
    expect(await listed()).toEqual(['dp1', 'dp1-2', 'dp1-3']);
    expect(pidAt(1)).toBe(first);
  });

  it.each([8080, 9443])('resume each other’s TLS sessions at port %i', async (port) => {
    const { session } = await through(1, () => handshake(port));
    for (const position of [2, 3])
      expect((await through(position, () => handshake(port, session))).isResumed).toBe(true);
  });

  it('keep a caller at its sandbox', async () => {
    const { body, cookie } = await post(urlOf('sticky'), { ca });
    for (const position of [1, 2, 3, 1, 2, 3])
      expect((await through(position, () => post(urlOf('sticky'), { ca, headers: { cookie } }))).body).toBe(
        body,
      );
  });

  it('share a rate limit, and each scrape has the requests of all', async () => {
    let served = 0;
    for (let count = 0; count < 40; count++)
      if ((await post(urlOf('rationed'), { ca })).status === 200) served++;
    expect(served).toBeGreaterThanOrEqual(10);
    expect(served).toBeLessThan(20);
    const { body } = await http(`http://${host.address}:7400/metrics`);
    expect(body.match(/(?<=^baton_data_plane_synced\{data_plane=")[^"]+/gm)?.toSorted()).toEqual(
      await listed(),
    );
    const counts = body.match(/(?<=^baton_function_requests_total\{.*"rationed".*"2..".*\} )\d+$/gm) ?? [];
    expect(counts.reduce((sum, count) => sum + Number(count), 0)).toBe(served);
  });

  it('restart in turn, and fail no request and no health check', async () => {
    const { responses } = await responsesDuring([`http://${host.address}:7400/readyz`], () =>
      assertNoFailure(async () => {
        for (const position of [1, 2, 3]) await restart(position);
      }),
    );
    expect(responses.filter((line) => !line.startsWith('200'))).toEqual([]);
  });

  it('are upgraded, and fail no request', () => assertSmoothUpgrade('abcdef1'));

  it('serve on while settings fail at the start', async ({ onTestFinished }) => {
    const other = createServer().listen(9555, host.address);
    onTestFinished(() => void other.close());
    writeFileSync(settingsFile(host.paths), 'data-plane: { caller: { port: 9555 } }');
    await assertNoFailure(() =>
      expect(host.json('host', 'reload')).rejects.toThrow('the previous ones are in effect again'),
    );
  });

  it('free a port that the settings give up', async () => {
    await assertNoFailure(() => setPublicPort(9444));
    expect(await Promise.all([9443, 9444].map(isOpen))).toEqual([false, true]);
  });

  it('become one under load, and the cluster forgets the others', async () => {
    await assertNoFailure(() => host.json('host', 'set-data-planes', '1'));
    expect(await listed()).toEqual(['dp1']);
    expect(existsSync(configFile(host.paths, 'data-plane-2'))).toBe(false);
  });
});

it(
  'a host joins with two data planes, starts again with them, and leaves with them',
  { timeout: LONG_MS },
  async () => {
    const other = hosts.add();
    const { processes } = await other.join(host, founded.workerToken, '--data-planes', '2');
    expect(processes).toEqual(['dp2', 'dp2-2', 'w2']);
    await other.stop();
    await other.run();
    expect(await listed()).toEqual(['dp1', 'dp2', 'dp2-2']);
    await other.json('host', 'leave');
    expect(await listed()).toEqual(['dp1']);
    expect(existsSync(other.dir)).toBe(false);
  },
);
