/** Streams that their callers would hold open for ever, of sandboxes that are replaced or moved. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Metadata, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { antClient, closeAll, outcomeOf, writeGrpcProgram } from '../fixtures/grpc-service.ts';
import { http, TestCluster, until } from './harness.ts';

const GRACE_MS = 1_000;
const SLOW_MS = 3 * GRACE_MS;

/** Says which version it is, and then nothing more. */
const SILENT = (version: string): string => `
const types = { events: 'text/event-stream', file: 'application/octet-stream' };
export default async (request, env, ctx) => {
  if (request.headers.get('upgrade') === 'websocket') {
    const { socket, response } = ctx.upgradeWebSocket(request);
    socket.onopen = () => socket.send('${version}');
    return response;
  }
  const type = types[new URL(request.url).pathname.slice(1)];
  if (type === undefined) {
    await new Promise((resolve) => setTimeout(resolve, ${SLOW_MS}));
    return '${version}';
  }
  const body = new ReadableStream({
    start: (controller) => controller.enqueue(new TextEncoder().encode('${version}')),
  });
  return new Response(body, { headers: { 'content-type': type } });
};`;

/** It has no answer to a call that is silent. */
const GRPC_PROGRAM = `
const { Server, ServerCredentials } = require('@grpc/grpc-js');
const same = (bytes) => bytes;
const codec = { requestSerialize: same, requestDeserialize: same, responseSerialize: same, responseDeserialize: same };
const server = new Server();
server.addService({ chat: { ...codec, path: '/test.Ant/Chat', requestStream: true, responseStream: true } }, {
  chat: (call) => call.on('data', () => console.log('called')),
});
server.bindAsync(process.env.HOST + ':' + process.env.PORT, ServerCredentials.createInsecure(), () => undefined);
`;

interface SandboxRow {
  readonly function: string;
  readonly worker: string;
  readonly revision: number;
}

/** What a caller sees at the end: whether the answer is complete. */
interface Stream {
  readonly first: string;
  readonly end: Promise<'complete' | 'cut'>;
}

describe('a stream of a sandbox that is withdrawn', () => {
  const cluster = new TestCluster();
  const directory = mkdtempSync(join(tmpdir(), 'baton-streams-'));
  let plane: ChildProcess | undefined;
  let url = '';

  beforeAll(async () => {
    await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '2');
    const [own] = cluster.view.dataPlanes;
    if (own === undefined) throw new Error('there is a data plane');
    await cluster.run('stop', own.id);
    const config = join(own.dir, 'short-grace.json');
    const settings = JSON.parse(readFileSync(join(own.dir, 'config.json'), 'utf8')) as object;
    writeFileSync(config, JSON.stringify({ ...settings, streamGraceMs: GRACE_MS }));
    const args = ['--no-warnings', batonProgram(), 'data-plane', '--config', config];
    plane = spawn(process.execPath, args, { stdio: 'ignore' });
    ({ url } = own);
    await until('the data plane', async () =>
      http(`${url}/readyz`).then(
        (answer) => answer.status === 200,
        () => false,
      ),
    );
  });
  afterAll(async () => {
    closeAll();
    if (plane?.kill() === true) await once(plane, 'exit');
    await cluster.close();
    rmSync(directory, { recursive: true, force: true });
  });

  /** @param timeoutMs of requests, and how long a sandbox may take to end */
  async function deploy(
    name: string,
    version: string,
    timeoutMs = 10_000,
    ...flags: string[]
  ): Promise<void> {
    const file = join(directory, `${name}.mjs`);
    writeFileSync(file, SILENT(version));
    await cluster.json('deploy', file, '--set', `timeoutMs=${timeoutMs}`, ...flags);
  }

  async function stream(path: string, method = 'GET'): Promise<Stream> {
    const answer = await new Promise<IncomingMessage>((resolve, reject) =>
      get(`${url}/function/${path}`, { agent: false, method }, resolve).once('error', reject),
    );
    const end = new Promise<'complete' | 'cut'>((resolve) => {
      answer.once('end', () => resolve('complete'));
      answer.once('error', () => resolve('cut'));
    });
    const [bytes] = (await once(answer, 'data')) as [Buffer];
    return { first: bytes.toString(), end };
  }

  async function webSocket(
    name: string,
  ): Promise<{ readonly first: string; readonly code: Promise<number> }> {
    const socket = new WebSocket(`${url.replace('http', 'ws')}/function/${name}`);
    const code = new Promise<number>((resolve) => socket.once('close', resolve));
    const [first] = (await once(socket, 'message')) as [Buffer];
    return { first: first.toString(), code };
  }

  const sandboxesOf = async (name: string): Promise<SandboxRow[]> =>
    (await cluster.json<SandboxRow[]>('get', 'sandboxes')).filter(({ function: fn }) => fn === name);

  it('ends in good order once the grace is over, and no request is cut', async () => {
    await deploy('chat', 'old');
    const events = await stream('chat/events');
    const socket = await webSocket('chat');
    const slow = http(`${url}/function/chat/slow`);
    const ends = Promise.all([events.end, socket.code]);
    expect([events.first, socket.first]).toEqual(['old', 'old']);
    await deploy('chat', 'new');
    const isOpen = await Promise.race([ends.then(() => false), slow.then(() => true)]);
    expect(isOpen, 'a request that waits for its answer keeps the sandbox').toBe(true);
    expect(await slow).toMatchObject({ status: 200, body: 'old' });
    expect(await ends).toEqual(['complete', 1001]);
    expect((await stream('chat/events')).first).toBe('new');
    await until('the end of the old sandbox', async () =>
      (await sandboxesOf('chat')).every(({ revision }) => revision === 2),
    );
  });

  it('does not keep a worker from being drained, and does not look complete if it is a download', async () => {
    await deploy('files', 'one', 1_000);
    const [events, file] = [await stream('files/events'), await stream('files/file')];
    const [{ worker } = { worker: '' }] = await sandboxesOf('files');
    expect(await cluster.json('drain', worker)).toMatchObject({ phase: 'drained', left: 0 });
    expect([await events.end, await file.end]).toEqual(['complete', 'cut']);
    await cluster.json('uncordon', worker);
  });

  it('with max 1 is closed within seconds if it is a subscription, and is cut at its timeout if it is not', async () => {
    await deploy('news', 'old', 6_000, '--max', '1');
    const [events, socket] = [await stream('news/events'), await webSocket('news')];
    const job = await stream('news/events', 'POST');
    await deploy('news', 'new', 6_000, '--max', '1');
    expect(await Promise.race([Promise.all([events.end, socket.code]), job.end])).toEqual(['complete', 1001]);
    expect((await cluster.run('revisions', 'news')).stdout).toContain('0/0 +1 stopping');
    expect(await job.end).toBe('cut');
  });

  it('with stopFirst is ended in time for a caller by a rollback, which names it until then', async () => {
    const flags = ['--stop-first', '--set', 'queueTimeout=10s'];
    await deploy('single', 'good', 600_000, ...flags);
    await deploy('single', 'bad', 600_000, ...flags);
    const file = await stream('single/file');
    const rolledBack = cluster.run('rollback', 'single');
    const wait = 'waiting for an open stream in a stopping sandbox of revision 2';
    await until('the wait', async () => (await cluster.run('status')).stdout.includes(wait));
    expect((await stream('single/events')).first).toBe('good');
    expect(await file.end).toBe('cut');
    expect((await rolledBack).stderr).toContain(wait);
  });

  it('is UNAVAILABLE to a caller of gRPC, also if it has no answer yet', async () => {
    writeGrpcProgram(join(directory, 'main.cjs'), GRPC_PROGRAM);
    const version = async (n: number): Promise<void> => {
      const program = ['--env', `N=${n}`, '--timeout', '3s', '--', process.execPath, 'main.cjs'];
      expect(await cluster.run('deploy', directory, '--name', 'ant', ...program)).toMatchObject({ code: 0 });
    };
    await version(1);
    const chat = antClient(Number(new URL(url).port)).chat(new Metadata(), {});
    const outcome = outcomeOf(chat, []);
    chat.write('a');
    await until('the call', async () => (await cluster.run('logs', 'ant')).stdout.includes('called'));
    await version(2);
    expect(await outcome).toMatchObject({ code: status.UNAVAILABLE });
  });
});
