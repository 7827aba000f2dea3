import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';

/**
 * Leaves one idle connection to a new server, which announces this timeout. The client keeps it for a second
 * less.
 */
async function leaveIdle(
  upstream: SocketUpstream,
  seconds: number,
): Promise<{ readonly closed: Promise<unknown> }> {
  const server = createServer((socket) => {
    server.close();
    socket.on('data', () =>
      socket.write(`HTTP/1.1 204 No Content\r\nkeep-alive: timeout=${seconds}\r\n\r\n`),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `tcp:127.0.0.1:${(server.address() as AddressInfo).port}` as const;
  const closed = once(server, 'close');
  await new Promise((onDone, onFailure) => {
    upstream.send(
      {
        address,
        method: 'GET',
        target: '/',
        headers: [],
        body: undefined,
        contentLength: undefined,
        headTimeoutMs: 60_000,
        lingerMs: 0,
      },
      {
        onResponse: (_status, _headers, body) =>
          body.start({ write: () => true, end: () => undefined, fail: onFailure }),
        onFailure,
        onDone,
      },
    );
  });
  return { closed };
}

it('the sweep sleeps until the next idle connection expires, also if that became idle last', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] });
  const upstream = new SocketUpstream();
  onTestFinished(() => upstream.close().finally(() => vi.useRealTimers()));
  const long = await leaveIdle(upstream, 4);
  const short = await leaveIdle(upstream, 2);
  const beganMs = performance.now();
  vi.advanceTimersToNextTimer();
  expect(performance.now() - beganMs).toBe(1_000);
  await short.closed;
  vi.advanceTimersToNextTimer();
  expect(performance.now() - beganMs).toBe(3_000);
  await long.closed;
});
