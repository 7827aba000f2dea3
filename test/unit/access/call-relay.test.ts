/** The worker's relay without jails, in front of a server that stands for a load balancer. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect, createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../src/os/clock.ts';
import { limits } from '../../../src/lib/limits.ts';
import { CallRelay } from '../../../src/sandbox/process/call-relay.ts';
import { readVoucher, VoucherSigner } from '../../../src/wire/voucher.ts';

it('vouches for the function of the listener, keeps the path of callerUrl, and reports a data plane that is down', async () => {
  const signer = new VoucherSigner('c', 'the token of the workers');
  const server = createServer(({ url, headers }, response) => {
    const caller = readVoucher(String(headers['x-baton-voucher']), signer.publicKey)?.caller;
    response.setHeader('connection', 'close').end(`${caller} ${url}`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const vouch = (name: string): string => signer.sign('function', name, '', Date.now());
  const callerUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}/baton`;
  const relay = new CallRelay({ callerUrl, clock: systemClock, vouch });
  const [api, stranger] = [
    await relay.listen('127.0.0.1', () => 'api'),
    await relay.listen('127.0.0.1', () => undefined),
  ];
  onTestFinished(async () => {
    for (const listener of [api, stranger, server]) listener.close();
    await relay.close();
  });
  const headers = { 'x-baton-voucher': vouch('boss') };
  expect(await (await fetch(`${api.url}/function/a`, { headers })).text()).toBe(
    'function:api /baton/function/a',
  );
  await expect(fetch(stranger.url)).rejects.toThrow('fetch failed');
  await once(server.close(), 'close');
  expect((await fetch(api.url)).headers.get('x-baton-error')).toBe('no-data-plane');
});

it('the open gRPC streams of one connection do not hold up the calls of another', async () => {
  const { streamsPerConnection } = limits;
  const grpc = { 'content-type': 'application/grpc' };
  const server = createHttp2Server({ settings: { maxConcurrentStreams: streamsPerConnection } });
  server.on('stream', (stream: ServerHttp2Stream) => stream.on('error', () => undefined).respond(grpc));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const callerUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const relay = new CallRelay({ callerUrl, clock: systemClock, vouch: (name) => name });
  const listener = await relay.listen('127.0.0.1', () => 'api');
  const [busy, other] = [connect(listener.url), connect(listener.url)];
  onTestFinished(() => {
    for (const session of [busy, other]) session.destroy();
    for (const one of [listener, server]) one.close();
    return relay.close();
  });
  const open = async (session: typeof busy): Promise<unknown> => {
    const stream = session.request({ ':method': 'POST', ':path': '/a.B/C', te: 'trailers', ...grpc });
    return (
      await once(
        stream.on('error', () => undefined),
        'response',
      )
    )[0];
  };
  await Promise.all(Array.from({ length: streamsPerConnection }, () => open(busy)));
  expect(await open(other)).toMatchObject({ ':status': 200 });
});
