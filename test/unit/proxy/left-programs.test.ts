/**
 * Servers that close their side as soon as their caller's closes, with the request still running: a slot must
 * not be free before its end.
 */
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import { createServer as createTcpServer, type AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';
import type { Exchange, UpstreamRequest } from '../../../src/ports/upstream.ts';

const LONG_MS = 5_000;

let program: Server;
let upstream: SocketUpstream;
let running: ServerResponse[];
let told: string[];

beforeEach(async () => {
  running = [];
  told = [];
  upstream = new SocketUpstream();
  const onRequest: RequestListener = (_request, response) => void running.push(response);
  program = createServer(onRequest);
  await new Promise<void>((ready) => program.listen(0, '127.0.0.1', ready));
});
afterEach(async () => {
  await upstream.close();
  program.closeAllConnections();
  program.close();
});

function send(options: Partial<UpstreamRequest> = {}): Exchange {
  const { port } = program.address() as AddressInfo;
  const request: UpstreamRequest = {
    address: `tcp:127.0.0.1:${port}`,
    method: 'GET',
    target: '/',
    headers: [['host', 'program']],
    body: undefined,
    contentLength: undefined,
    headTimeoutMs: LONG_MS,
    lingerMs: LONG_MS,
    hidesLeaving: true,
    ...options,
  };
  return upstream.send(request, {
    onResponse: () => told.push('answered'),
    onFailure: (failure) => told.push(failure),
    onDone: (finished, limitsItself) => {
      const open = limitsItself === true ? 'over when it responds again' : 'perhaps still running';
      told.push(finished ? 'finished' : open);
    },
  });
}

const soon = { timeout: LONG_MS, interval: 5 };
const runs = (count: number): Promise<void> => expect.poll(() => running, soon).toHaveLength(count);

it('a request whose caller has left is over with its answer, and the connection serves the next', async () => {
  const exchange = send();
  await runs(1);
  exchange.cancel();
  send();
  await runs(2);
  expect([told, running[0]?.destroyed]).toEqual([[], false]);
  running[0]?.end('the answer');
  await expect.poll(() => told, soon).toEqual(['finished']);
  running[1]?.end();
  await expect.poll(() => told, soon).toEqual(['finished', 'answered', 'finished']);
  expect(upstream.connections).toBe(2);
});

it('a stream is told that its caller has left when it begins', async () => {
  const exchange = send();
  await runs(1);
  exchange.cancel();
  running[0]?.write('the first of many');
  await expect.poll(() => told, soon).toEqual(['finished']);
  expect(running[0]?.writableFinished).toBe(false);
});

it('a request that never ends is given up after the linger', async () => {
  send({ headTimeoutMs: 20, lingerMs: 50 });
  await expect.poll(() => told, soon).toEqual(['timeout', 'perhaps still running']);
});

it('a request whose caller has left keeps its whole timeout before the linger begins', async () => {
  const exchange = send({ headTimeoutMs: LONG_MS, lingerMs: 1 });
  await runs(1);
  exchange.cancel();
  send({ headTimeoutMs: 20, lingerMs: 50 });
  await expect.poll(() => told, soon).toEqual(['timeout', 'perhaps still running']);
  running[0]?.end();
  await expect.poll(() => told, soon).toEqual(['timeout', 'perhaps still running', 'finished']);
});

it.each([
  ['gunicorn', 'over when it responds again'],
  ['another', 'perhaps still running'],
])(
  'a stream of the server %s that goes on without its caller is closed, and counts as %s',
  async (name, end) => {
    let hasFailed = false;
    const synchronous = createTcpServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) => {
      socket.write(`HTTP/1.1 200 OK\r\nserver: ${name}\r\n\r\n`);
      const writing = setInterval(() => socket.write('an event'), 10);
      socket.on('error', () => {
        clearInterval(writing);
        hasFailed = true;
      });
    });
    await new Promise<void>((ready) => synchronous.listen(0, '127.0.0.1', ready));
    const address = `tcp:127.0.0.1:${(synchronous.address() as AddressInfo).port}` as const;
    const exchange = send({ address, lingerMs: 50 });
    await expect.poll(() => told, soon).toEqual(['answered']);
    exchange.cancel();
    await expect.poll(() => [told, hasFailed], soon).toEqual([['answered', end], true]);
    synchronous.close();
  },
);
