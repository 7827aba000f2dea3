/** After its caller has left, an exchange shows whether the sandbox reacts. */
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';
import { eventually } from '../../fixtures/eventually.ts';

const LONG_MS = 5_000;
const cleanUps: (() => Promise<void>)[] = [];
afterEach(() => Promise.all(cleanUps.splice(0).map((cleanUp) => cleanUp())));

/** Sends a request to a server that does nothing by itself. */
async function send() {
  const heard: string[] = [];
  let sandbox: Socket | undefined;
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => undefined);
    socket.once('data', () => (sandbox = socket));
  });
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  const upstream = new SocketUpstream();
  cleanUps.push(async () => {
    await upstream.close();
    sandbox?.destroy();
    server.close();
  });
  const exchange = upstream.send(
    {
      address: `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`,
      method: 'GET',
      target: '/',
      headers: [],
      body: undefined,
      contentLength: undefined,
      headTimeoutMs: 60_000,
      lingerMs: 0,
    },
    {
      onActivity: () => heard.push('activity'),
      onResponse: (_status, _headers, body) => {
        heard.push('response');
        body.start({ write: () => true, end: () => undefined, fail: () => undefined });
      },
      onFailure: (failure) => heard.push(failure),
      onDone: (finished) => heard.push(finished ? 'finished' : 'unfinished'),
    },
  );
  await eventually('the request', LONG_MS, () => sandbox !== undefined);
  return { heard, exchange, sandbox: sandbox as Socket };
}

it.each([
  ['closes the connection', (sandbox: Socket) => sandbox.end()],
  ['responds', (sandbox: Socket) => sandbox.write('HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n')],
])('the sandbox sees its caller leave, and the exchange lasts until it %s', async (_title, react) => {
  const { heard, exchange, sandbox } = await send();
  exchange.abandon?.();
  await eventually('the end of the request', LONG_MS, () => sandbox.readableEnded);
  expect(heard).toEqual([]);
  react(sandbox);
  await eventually('the reaction', LONG_MS, () => heard.length === 2);
  expect(heard).toEqual(['activity', 'finished']);
});

it('without a reaction it lasts until it is canceled', async () => {
  const { heard, exchange } = await send();
  exchange.abandon?.();
  exchange.cancel();
  await eventually('the end', LONG_MS, () => heard.length > 0);
  expect(heard).toEqual(['unfinished']);
});

it('each further part of a stream is activity', async () => {
  const { heard, sandbox } = await send();
  sandbox.write('HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n');
  await eventually('the response', LONG_MS, () => heard.length === 1);
  sandbox.write('1\r\na\r\n');
  await eventually('the activity', LONG_MS, () => heard.length === 2);
  expect(heard).toEqual(['response', 'activity']);
});
