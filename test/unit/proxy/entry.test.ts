/**
 * A sandbox behind its worker's entry is what it is without, to a data plane. Tunnels are in tunnels.test.ts.
 */
import { once } from 'node:events';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';
import { http } from '../../e2e/harness.ts';
import { liveEntry } from './live-entry.ts';
import { livePlane } from './live-plane.ts';

const { entry, identity } = await liveEntry();
afterAll(() => entry.close());

async function behind(id: string, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return entry.add(id, `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`);
}

const answering = (answer: (socket: Socket) => void) =>
  createServer((socket) => socket.on('error', () => undefined).once('data', () => answer(socket)));
const withStatus = (status: number) => answering((socket) => socket.end(`HTTP/1.0 ${status} OK\r\n\r\n`));

/** The status, or how it failed. */
function outcome(
  address: string,
  isGrpc = false,
  upstream = new SocketUpstream({ identity }),
): Promise<number | string> {
  onTestFinished(() => upstream.close());
  const request = {
    method: 'POST',
    target: '/',
    headers: [['host', 'ant']] as const,
    body: undefined,
    contentLength: undefined,
  };
  return new Promise((resolve) =>
    upstream.send(
      { ...request, address, isGrpc, headTimeoutMs: 10_000, lingerMs: 0 },
      { onResponse: resolve, onFailure: resolve, onDone: () => undefined },
    ),
  );
}

async function urlOf(server: Server, takesSockets: boolean): Promise<string> {
  const plane = await livePlane(await behind('ant', server), undefined, {}, identity, takesSockets);
  onTestFinished(() => plane.stop());
  return `http://127.0.0.1:${plane.callerPort}/function/ant`;
}

it('one port leads to each sandbox by its id', async () => {
  const [a, b] = [await behind('a', withStatus(201)), await behind('b', withStatus(202))];
  expect([await outcome(a), await outcome(b)]).toEqual([201, 202]);
});

it.each([false, true])(
  'a sandbox that is gone has refused, so the request can go elsewhere (gRPC: %s)',
  async (isGrpc) => {
    const ended = await behind('ended', withStatus(200));
    entry.remove('ended');
    const closed = entry.add('closed', 'unix:/nowhere/baton.sock');
    expect([await outcome(ended, isGrpc), await outcome(closed, isGrpc)]).toEqual(['refused', 'refused']);
  },
);

it('a data plane without a certificate reaches none', async () => {
  expect(await outcome(await behind('a', withStatus(200)), false, new SocketUpstream())).toBe('refused');
});

it('HTTP/2 passes, and a sandbox that does not speak it is told apart', async () => {
  const server = createHttp2Server().on('stream', (stream: ServerHttp2Stream) =>
    stream.on('error', () => undefined).respond({}, { endStream: true }),
  );
  expect(await outcome(await behind('two', server), true)).toBe(200);
  expect(await outcome(await behind('one', withStatus(400)), true)).toBe('unsupported');
});

it.each([false, true])(
  'an answer that ends with a reset is not taken for whole (handed over: %s)',
  async (takesSockets) => {
    let sandbox: Socket | undefined;
    const answer = await fetch(
      await urlOf(
        answering((socket) => (sandbox = socket).write('HTTP/1.0 200 OK\r\n\r\nhalf')),
        takesSockets,
      ),
    );
    sandbox?.resetAndDestroy();
    await expect(answer.text()).rejects.toThrow('terminated');
  },
);

it.each([false, true])(
  'an answer that comes before the upload was read arrives (handed over: %s)',
  async (takesSockets) => {
    const refusal = 'HTTP/1.1 413 No\r\ncontent-length: 3\r\n\r\nbig';
    const url = await urlOf(
      answering((socket) => socket.write(refusal, () => socket.destroy())),
      takesSockets,
    );
    expect(await http(url, { method: 'POST', body: Buffer.alloc(1_000_000) })).toMatchObject({
      status: 413,
      body: 'big',
    });
  },
);
