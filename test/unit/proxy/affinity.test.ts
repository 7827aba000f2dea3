/** The affinity cookie and header, through data planes over real sockets. */
import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { RecordOptions } from '../dispatch/fixtures.ts';
import { liveParts } from './live-plane.ts';

const CACHING = {
  'Cache-Control': ['Public, max-age=60', 's-maxage=600, private="a, b"'],
  'CDN-Cache-Control': 'max-age=600',
};

async function sandboxOf(name: string): Promise<string> {
  const server = createServer(({ headers }, response) =>
    response
      .writeHead(200, {
        ...CACHING,
        sandbox: name,
        'set-cookie': 'own=1',
        got: headers.cookie ?? '',
        session: headers['session'] ?? `id-of-${name}`,
        'got-session': headers['session'] ?? '',
      })
      .end(),
  );
  server.on('upgrade', (_request, socket) =>
    socket.end(`HTTP/1.1 101 OK\r\nupgrade: websocket\r\nconnection: upgrade\r\nsandbox: ${name}\r\n\r\n`),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Ports of two data planes. With a concurrency limit, the second forwards to the first. */
async function planes(concurrency: number, keys: RecordOptions = { balancing: 'cookie' }): Promise<number[]> {
  const [sandbox = '', ...others] = await Promise.all(['a', 'b', 'c', 'd'].map(sandboxOf));
  const known = [{ name: 'ant', sandbox, others, ...keys, concurrency }];
  const { plane: first } = await liveParts(known);
  const { plane: second } = await liveParts(known, { peer: `127.0.0.1:${first.peerPort}` });
  onTestFinished(async () => {
    await Promise.all([second.stop(), first.stop()]);
  });
  return [first.callerPort, second.callerPort];
}

function call(
  port: number | undefined,
  headers: Record<string, string>,
): Promise<IncomingMessage['headers']> {
  return new Promise((resolve, reject) => {
    get({ port, host: '127.0.0.1', path: '/function/ant', headers, agent: false })
      .on('response', (response: IncomingMessage) => resolve(response.resume().headers))
      .on('upgrade', (response: IncomingMessage, socket: Socket) => {
        socket.destroy();
        resolve(response.headers);
      })
      .on('error', reject);
  });
}

it.each([0, 2])(
  'a caller stays with its sandbox through any data plane (concurrency %i)',
  async (concurrency) => {
    const ports = await planes(concurrency);
    const first = await call(ports[1], { cookie: 'baton-affinity-ant=1.gone' });
    const [own, affinity = ''] = first['set-cookie'] ?? [];
    expect([own, first['x-baton-affinity']]).toEqual(['own=1', undefined]);
    expect(affinity).toMatch(/^baton-affinity-ant=1\.[0-9a-z]+; Path=\/; HttpOnly; SameSite=Lax$/);
    expect([first['cache-control'], first['cdn-cache-control']]).toEqual(['private, max-age=60', undefined]);

    const cookie = `own=1; ${affinity.split(';')[0]}`;
    const upgrade = { connection: 'upgrade', upgrade: 'websocket' };
    for (const port of [...ports, ...ports, ...ports]) {
      expect(await call(port, { cookie })).toMatchObject({
        sandbox: first['sandbox'],
        'set-cookie': ['own=1'],
        got: cookie,
        'cache-control': CACHING['Cache-Control'].join(', '),
      });
      expect((await call(port, { cookie, ...upgrade }))['sandbox']).toBe(first['sandbox']);
    }
    expect((await call(ports[1], upgrade))['set-cookie']).toEqual([
      expect.stringMatching(/^baton-affinity-ant=/),
    ]);
  },
);

it.each([0, 2])(
  'a header that the function assigns leads back to its sandbox through any data plane (concurrency %i)',
  async (concurrency) => {
    const ports = await planes(concurrency, { affinityHeader: 'session', balancing: 'round-robin' });
    const firsts = [await call(ports[1], {}), await call(ports[0], {})];
    expect(await call(ports[1], {})).toMatchObject({ 'set-cookie': ['own=1'], 'got-session': '' });
    for (const { sandbox, session } of firsts)
      for (const port of [...ports, ...ports, ...ports]) {
        const response = await call(port, { session: String(session) });
        expect(response).toMatchObject({ sandbox, session, 'got-session': `id-of-${String(sandbox)}` });
        expect(response['x-baton-affinity']).toBeUndefined();
      }
  },
);

it.each([
  ['baton.1.gone.abc', 'abc'],
  ['baton.1.gone.baton.2.inner.abc', 'baton.2.inner.abc'],
  ['1.chosen.by-the-caller', '1.chosen.by-the-caller'],
])('any sandbox gets the header %s, as %s', async (session, received) => {
  const ports = await planes(2, { affinityHeader: 'session' });
  for (const port of ports) expect((await call(port, { session }))['got-session']).toBe(received);
});
