/** Replicas that fetch artifacts from one another, and ask one another to hold them. */
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { artifactHttp, type ArtifactHttp } from '../../../src/adapters/artifact-http/artifact-http.ts';
import { digest } from '../../../src/lib/ids.ts';

const ARTIFACT = digest('a'.repeat(64));

let replica: Server;
let peers: ArtifactHttp;
let base: string;

const serve = (answer: RequestListener): void => void replica.on('request', answer);

async function fetched(isLast = false): Promise<string> {
  const parts: Uint8Array[] = [];
  for await (const part of peers.fetch(base, ARTIFACT, isLast)) parts.push(part);
  return Buffer.concat(parts).toString();
}

beforeEach(async () => {
  peers = artifactHttp('token');
  replica = createServer();
  await new Promise<void>((resolve) => void replica.listen(0, '127.0.0.1', resolve));
  base = `http://127.0.0.1:${(replica.address() as AddressInfo).port}`;
});

afterEach(async () => {
  vi.useRealTimers();
  await peers.close();
  replica.close();
});

it('fetches from a replica, however many requests to hold wait there for just that', async () => {
  const waiting: ServerResponse[] = [];
  serve((request, response) => {
    request.resume();
    if (request.method === 'POST') waiting.push(response);
    else for (const held of [response, ...waiting]) held.end('content');
  });
  const asked = Array.from({ length: 8 }, () => peers.askToHold(base, ARTIFACT, base, 2_000));
  await expect.poll(() => waiting.length).toBe(asked.length);
  expect(await fetched()).toBe('content');
  await Promise.all(asked);
});

it('shows its token, and passes on what the replica says of a refusal', async () => {
  serve((request, response) => {
    const message = `nothing for ${request.headers.authorization}`;
    response.writeHead(404).end(JSON.stringify({ reason: 'not-found', message, hint: 'deploy it' }));
  });
  const refusal = { code: 'not-found', message: 'nothing for Bearer token', hint: 'deploy it' };
  await expect(fetched()).rejects.toMatchObject(refusal);
  await expect(peers.askToReplicate(base, ARTIFACT, base, 2_000)).rejects.toMatchObject(refusal);
});

it('fetches consecutive parts on one connection, and closes it when it is idle', async () => {
  const sockets = new Set<Socket>();
  replica.keepAliveTimeout = 0;
  serve((request, response) => {
    sockets.add(request.socket);
    response.end('content');
  });
  for (let i = 0; i < 10; i++) await fetched();
  // A request may start just before the last one has freed its connection.
  expect(sockets.size).toBeLessThan(5);
  await expect.poll(() => [...sockets].every(({ destroyed }) => destroyed)).toBe(true);
});

it('takes no part of an artifact for the whole', async () => {
  serve((_request, response) => {
    response.writeHead(200, { 'content-length': 100 });
    response.write('half', () => response.destroy());
  });
  await expect(fetched()).rejects.toMatchObject({
    code: 'disconnected',
    message: `no response from ${base}`,
  });
});

it('waits no longer for a replica than it is told to', async () => {
  serve((request) => void request.resume());
  await expect(peers.askToHold(base, ARTIFACT, base, 50)).rejects.toMatchObject({ code: 'timeout' });
});

it.each([
  ['gives up on a slow replica if another is left', false, 'timeout'],
  ['waits for a slow replica if it is the last', true, 'content'],
])('%s', async (_title, isLast, outcome) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  serve((_request, response) => {
    vi.advanceTimersByTime(20_000);
    response.end('content');
  });
  expect(await fetched(isLast).catch((error: { code: string }) => error.code)).toBe(outcome);
});

it('says so when nobody is there', async () => {
  replica.close();
  await expect(fetched()).rejects.toMatchObject({ code: 'disconnected' });
});
