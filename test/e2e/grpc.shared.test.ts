/**
 * A program that is a gRPC server, called through both data planes of a cluster: one of them owns it, as it
 * has a concurrency limit.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Metadata, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { antClient, ask, closeAll, outcomeOf, writeGrpcProgram } from '../fixtures/grpc-service.ts';
import { until } from './harness.ts';
import { sharedCluster } from './shared.ts';

const PROGRAM = `
const { Server, ServerCredentials } = require('@grpc/grpc-js');
const same = (bytes) => bytes;
const codec = { requestSerialize: same, requestDeserialize: same, responseSerialize: same, responseDeserialize: same };
const server = new Server();
let now = 0;
server.addService({
  ask: { ...codec, path: '/test.Ant/Ask', requestStream: false, responseStream: false },
  chat: { ...codec, path: '/test.Ant/Chat', requestStream: true, responseStream: true },
}, {
  ask: ({ request }, answer) => {
    if (String(request) === 'die') process.exit(1);
    const seen = String(++now);
    setTimeout(() => { now--; answer(null, Buffer.from(seen)); }, 20);
  },
  chat: (call) => call.on('data', (bytes) => call.write(bytes)).on('end', () => call.end()),
});
server.bindAsync(process.env.HOST + ':' + process.env.PORT, ServerCredentials.createInsecure(), () => undefined);
`;

const cluster = sharedCluster();
const directory = mkdtempSync(join(tmpdir(), 'baton-grpc-'));
let clients: ReturnType<typeof antClient>[] = [];

beforeAll(async () => {
  writeGrpcProgram(join(directory, 'main.cjs'), PROGRAM);
  const { dataPlanes } = cluster.view;
  const limits = ['--set', 'concurrency=1', '--max', '2'];
  const flags = ['--name', 'ant', ...limits];
  const deployed = await cluster.run('deploy', directory, ...flags, '--', process.execPath, 'main.cjs');
  expect(deployed.code, deployed.stderr).toBe(0);
  clients = dataPlanes.map(({ url }) => antClient(Number(new URL(url).port)));
});
afterAll(() => {
  closeAll();
  rmSync(directory, { recursive: true, force: true });
});

it('answers through both, one call at a time', async () => {
  const calls = clients.flatMap((client) => Array.from({ length: 6 }, () => ask(client, 'how many?')));
  const outcomes = await Promise.all(calls);
  expect(outcomes.map(({ code, replies }) => [code, ...replies])).toEqual(calls.map(() => [status.OK, '1']));
});

it('streams through both', async () => {
  for (const client of clients) {
    const chat = client.chat(new Metadata(), {});
    const heard: string[] = [];
    const outcome = outcomeOf(chat, heard);
    chat.write('a');
    await until('the echo', () => heard.length === 1);
    chat.end('b');
    expect(await outcome).toMatchObject({ code: status.OK, replies: ['a', 'b'] });
  }
});

it('a call that the program dies of is UNAVAILABLE, and the next one finds another sandbox', async () => {
  for (const client of clients) {
    expect((await ask(client, 'die')).code).toBe(status.UNAVAILABLE);
    expect(await ask(client, 'how many?')).toMatchObject({ code: status.OK, replies: ['1'] });
  }
});
