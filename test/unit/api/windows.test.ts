/** The windows of gRPC are set through private methods of grpc-js, so a new version of it may break them. */
import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import {
  connect as connectTcp,
  createServer as createTcpServer,
  type AddressInfo,
  type Socket,
} from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GrpcChannel } from '../../../src/api/client/grpc-channel.ts';
import { limits } from '../../../src/lib/limits.ts';
import { ArtifactChunk, ReadRunReply } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { startReplica } from './replica.ts';

it("an upload has a wide window, and the connection's window grows with the rate", async () => {
  const replica = await startReplica();
  const session = connect(`http://${replica.grpc}`);
  onTestFinished(() => replica.close());
  await once(session, 'remoteSettings');
  expect(session.remoteSettings?.initialWindowSize).toBe(limits.apiWindowBytes);
  expect(session.state.remoteWindowSize).toBe(65_535);

  const chunk = ArtifactChunk.encode({
    expectedDigest: '',
    data: Buffer.alloc(1 << 20),
    image: false,
  }).finish();
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(chunk.length, 1);
  const call = session.request({
    ':method': 'POST',
    ':path': '/baton.api.v1.Baton/UploadArtifact',
    'content-type': 'application/grpc',
  });
  await once(call.end(Buffer.concat([prefix, chunk])).resume(), 'close');
  expect(session.state.remoteWindowSize).toBeGreaterThan(4 * 65_535);
  session.close();
});

it("a response has a wide window, and the client's connection keeps a narrow one until data flows", async () => {
  let data = Buffer.alloc(0);
  const server = createServer().on('stream', (stream: ServerHttp2Stream) => {
    const message = ReadRunReply.encode({
      ...ReadRunReply.decode(new Uint8Array()),
      output: [{ stderr: false, data }],
    }).finish();
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(message.length, 1);
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.resume().end(Buffer.concat([prefix, message]));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const channel = new GrpcChannel(address, { token: undefined, identity: undefined, forwarded: false });
  onTestFinished(() => {
    channel.close();
    server.close();
  });
  const request = { name: 'a', id: 'b', worker: 'c', at: 0 };
  const [[session]] = await Promise.all([
    once(server, 'session') as Promise<[ServerHttp2Session]>,
    channel.call('readRun', request, 10_000),
  ]);
  expect(session.remoteSettings?.initialWindowSize).toBe(limits.apiWindowBytes);
  expect(session.state.remoteWindowSize).toBeLessThanOrEqual(65_535);

  data = Buffer.alloc(1 << 20);
  await channel.call('readRun', request, 10_000);
  await expect.poll(() => session.state.remoteWindowSize).toBeGreaterThan(4 * 65_535);
});

it('a call outlasts a late reply to its ping while data arrives, and fails 7 s after the last data', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const server = createServer().listen(0, '127.0.0.1');
  const link = createTcpServer({ noDelay: true }).listen(0, '127.0.0.1');
  await Promise.all([once(server, 'listening'), once(link, 'listening')]);
  const address = `127.0.0.1:${(link.address() as AddressInfo).port}`;
  const channel = new GrpcChannel(address, { token: undefined, identity: undefined, forwarded: false });
  let outcome = 'open';
  const call = channel.call('readRun', { name: 'a', id: 'b', worker: 'c', at: 0 }, 600_000).then(
    () => (outcome = 'ended'),
    (error: Error) => (outcome = error.message),
  );
  const [near] = (await once(link, 'connection')) as [Socket];
  const far = connectTcp((server.address() as AddressInfo).port, '127.0.0.1');
  onTestFinished(() => {
    vi.useRealTimers();
    for (const one of [near, far]) one.destroy();
    for (const one of [channel, link, server]) one.close();
  });
  for (const one of [near, far]) one.on('error', () => undefined);
  near.pipe(far).pipe(near);
  const [stream] = (await once(server, 'stream')) as [ServerHttp2Stream];
  stream.respond({ 'content-type': 'application/grpc' });
  // From now on no ping gets a reply. The message of 256 bytes never becomes complete.
  near.unpipe(far).resume();
  stream.on('error', () => undefined).write(Buffer.from([0, 0, 0, 1, 0]));
  const deliverByte = async (): Promise<void> => {
    stream.write('x');
    await once(far, 'data');
    for (let turn = 0; turn < 20; turn++) await nextTurn();
  };

  for (let ping = 0; ping < 12; ping++) {
    await vi.advanceTimersByTimeAsync(6_000);
    await deliverByte();
  }
  expect(outcome).toBe('open');

  await vi.advanceTimersByTimeAsync(7_000);
  expect(await call).toBe('the replica cannot be reached');
});
