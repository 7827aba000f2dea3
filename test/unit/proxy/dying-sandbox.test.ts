/** A process that dies closes one socket after the other, its listener among the first. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';
import type { UpstreamFailure, UpstreamRequest } from '../../../src/ports/upstream.ts';

const ANSWER = 'HTTP/1.1 200 OK\r\nconnection: keep-alive\r\ncontent-length: 0\r\n\r\n';

let directory: string;
let sandbox: Server;
let upstream: SocketUpstream;
/** In the order in which they came. */
let connections: Socket[];
/** Told of each request that reaches the sandbox. */
let onRequest: (socket: Socket) => void;

const path = (): string => join(directory, 's');

const get = (): UpstreamRequest => ({
  address: `unix:${path()}`,
  method: 'GET',
  target: '/',
  headers: [],
  body: undefined,
  contentLength: undefined,
  headTimeoutMs: 10_000,
  lingerMs: 0,
});

/** What became of one request, when its exchange is over. */
const ask = (): Promise<number | UpstreamFailure> =>
  new Promise((resolve) => {
    let outcome: number | UpstreamFailure | undefined;
    upstream.send(get(), {
      onResponse: (status) => (outcome = status),
      onFailure: (failure) => (outcome = failure),
      onDone: () => resolve(outcome ?? 'lost'),
    });
  });

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'baton-dying-'));
  connections = [];
  upstream = new SocketUpstream();
  sandbox = createServer((socket) => {
    connections.push(socket);
    socket.on('error', () => undefined);
    socket.on('data', () => onRequest(socket));
  });
  await new Promise<void>((ready) => sandbox.listen(path(), ready));
});

afterEach(async () => {
  await upstream.close();
  for (const socket of connections) socket.destroy();
  sandbox.close();
  rmSync(directory, { recursive: true, force: true });
});

/** As many connections as there were requests at once. */
async function warmUp(count: number): Promise<void> {
  const held: Socket[] = [];
  onRequest = (socket) => {
    held.push(socket);
    if (held.length === count) for (const each of held) each.write(ANSWER);
  };
  expect(await Promise.all(Array.from({ length: count }, ask))).toEqual(
    Array.from({ length: count }, () => 200),
  );
}

it('loses the one request that it has in hand; the next is refused, and provably unharmed', async () => {
  await warmUp(3);
  let reached = 0;
  onRequest = (socket) => {
    reached++;
    sandbox.close();
    socket.destroy();
  };
  expect([await ask(), await ask(), reached]).toEqual(['lost', 'refused', 1]);
});

it('keeps the other connections of a sandbox when it was the caller who left', async () => {
  await warmUp(3);
  const left = new Promise<void>((resolve) => {
    onRequest = (socket) => void socket.once('close', () => resolve());
    const quiet = { onResponse: () => undefined, onFailure: () => undefined, onDone: () => undefined };
    const exchange = upstream.send(get(), quiet);
    setImmediate(() => exchange.cancel());
  });
  await left;
  onRequest = (socket) => socket.write(ANSWER);
  expect([await ask(), connections.length]).toEqual([200, 3]);
});
