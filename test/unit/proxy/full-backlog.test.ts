/**
 * A program that is busy for a moment, with a small backlog: the kernel drops what asks for a connection, and
 * the asker repeats it after a second.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';

/** Accepts nothing until it is told to. */
const BUSY_SERVER = `
const { workerData, parentPort } = require('node:worker_threads');
const server = require('node:net').createServer((socket) =>
  socket.on('error', () => undefined).on('data', () => socket.end('HTTP/1.0 200 OK\\r\\n\\r\\n')));
server.listen({ port: 0, host: '127.0.0.1', backlog: 1 }, () => {
  parentPort.postMessage(server.address().port);
  Atomics.wait(new Int32Array(workerData), 0, 0);
});
`;
/** The kernel keeps one more than the backlog. */
const FULL = 2;

async function busyServer() {
  const gate = new SharedArrayBuffer(4);
  const server = new Worker(BUSY_SERVER, { eval: true, workerData: gate });
  const [port] = (await once(server, 'message')) as [number];
  onTestFinished(async () => {
    await server.terminate();
  });
  const fill = async (count: number) => {
    const others = Array.from({ length: count }, () =>
      connect(port, '127.0.0.1').on('error', () => undefined),
    );
    onTestFinished(() => others.forEach((other) => other.destroy()));
    await Promise.all(others.map((other) => once(other, 'connect')));
  };
  const release = () => {
    Atomics.store(new Int32Array(gate), 0, 1);
    Atomics.notify(new Int32Array(gate), 0);
  };
  return { port, fill, release };
}

const GET = {
  method: 'GET',
  target: '/',
  headers: [],
  body: undefined,
  contentLength: undefined,
  headTimeoutMs: 20_000,
  lingerMs: 0,
};

it('is no refusal of the request, which is served a second later', async () => {
  const { port, fill, release } = await busyServer();
  await fill(FULL);
  const upstream = new SocketUpstream();
  onTestFinished(() => upstream.close());

  const beginMs = performance.now();
  const outcome = await new Promise((resolve) => {
    upstream.send(
      { ...GET, address: `tcp:127.0.0.1:${port}` },
      { onResponse: resolve, onFailure: resolve, onDone: () => undefined },
    );
    // By now the first packet is out.
    setTimeout(release, 100);
  });
  expect(outcome).toBe(200);
  // It was dropped, or this test shows nothing.
  expect(performance.now() - beginMs).toBeGreaterThan(900);
});
