/**
 * A replica that is stopped, or whose host lost its power: it neither answers nor refuses. The others serve.
 */
import { Server, ServerCredentials, type sendUnaryData } from '@grpc/grpc-js';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { ApiClient } from '../../../src/api/client/client.ts';
import { BatonService, GetLogsRequest, Replica } from '../../../src/wire/gen/baton/api/v1/api.ts';

const EMPTY = new Uint8Array();
const closing: (() => void)[] = [];
afterEach(() => {
  for (const close of closing.splice(0)) close();
});

/** @returns where it listens; `answers`: whether it ever does, once a call has come */
async function replica(id: string, answers = true): Promise<string> {
  const server = new Server();
  server.addService(
    { getReplica: BatonService.getReplica, followLogs: BatonService.followLogs },
    {
      getReplica: (_call: unknown, done: sendUnaryData<unknown>) => {
        if (answers) done(null, { ...Replica.decode(EMPTY), id });
      },
      followLogs: () => undefined,
    },
  );
  closing.push(() => server.forceShutdown());
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return `127.0.0.1:${port}`;
}

/**
 * In front of a replica that can be stopped: the system goes on accepting its connections, and nobody reads
 * them.
 */
async function stoppable(target: string): Promise<{ address: string; stop: () => void }> {
  const sockets: Socket[] = [];
  let isStopped = false;
  const stop = (): void => {
    isStopped = true;
    for (const socket of sockets) socket.unpipe().pause();
  };
  const server = createServer((inbound) => {
    const outbound = connect(Number(target.split(':')[1]), '127.0.0.1');
    for (const socket of [inbound, outbound]) socket.on('error', () => undefined);
    sockets.push(inbound, outbound);
    inbound.pipe(outbound).pipe(inbound);
    if (isStopped) stop();
  });
  closing.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, stop };
}

function clientOf(servers: readonly string[], timeoutMs: number): ApiClient {
  const client = new ApiClient({ servers, token: undefined, timeoutMs });
  closing.push(() => client.close());
  return client;
}

it('is given up after a second when it does not even greet', async () => {
  const { address, stop } = await stoppable(await replica('r1'));
  stop();
  const client = clientOf([address, await replica('r2')], 3_000);
  await expect(client.call('getReplica', {})).resolves.toMatchObject({ id: 'r2' });
});

it('is not the first to be asked after it let a call wait for nothing', async () => {
  const client = clientOf([await replica('r1', false), await replica('r2')], 300);
  await expect(client.call('getReplica', {})).rejects.toMatchObject({ code: 'timeout' });
  await expect(client.call('getReplica', {})).resolves.toMatchObject({ id: 'r2' });
});

it('is noticed by those who are connected to it, whether they wait for an answer or follow a stream', async () => {
  const { address, stop } = await stoppable(await replica('r1'));
  const client = clientOf([address, await replica('r2')], 10_000);
  await expect(client.call('getReplica', {})).resolves.toMatchObject({ id: 'r1' });
  const stream = client.followLogs(GetLogsRequest.decode(EMPTY), AbortSignal.timeout(10_000));
  const followed = stream.next();
  stop();
  await Promise.all([
    expect(followed).rejects.toMatchObject({ code: 'disconnected' }),
    expect(client.call('getReplica', {})).resolves.toMatchObject({ id: 'r2' }),
  ]);
});
