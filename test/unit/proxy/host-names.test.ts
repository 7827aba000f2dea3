/** Workers whose addresses are names. */
import { createServer, type AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HostNames } from '../../../src/os/host-names.ts';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';
import type { SandboxAddress } from '../../../src/core/model/sandbox.ts';

/** Asks a sandbox at `worker-1`, to which the name server answers like this. */
async function call(address: () => Promise<{ address: string; family: number }[]>, times: number) {
  const server = createServer((socket) => socket.on('data', () => socket.end('HTTP/1.0 200 OK\r\n\r\n')));
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  const at: SandboxAddress = `tcp:worker-1:${(server.address() as AddressInfo).port}`;
  let lookups = 0;
  const names = new HostNames(() => {
    lookups++;
    return address();
  });
  const upstream = new SocketUpstream({ names });
  onTestFinished(async () => {
    await upstream.close();
    server.close();
  });
  const request = { address: at, method: 'GET', target: '/', headers: [], body: undefined };
  const limits = { contentLength: undefined, headTimeoutMs: 5_000, lingerMs: 0 };
  const outcomes = Array.from(
    { length: times },
    () =>
      new Promise((resolve) => {
        const handlers = { onResponse: resolve, onFailure: resolve, onDone: () => undefined };
        upstream.send({ ...request, ...limits }, handlers);
      }),
  );
  return { outcomes: await Promise.all(outcomes), lookups };
}

it('are looked up once for many connections', async () => {
  const found = () => Promise.resolve([{ address: '127.0.0.1', family: 4 }]);
  expect(await call(found, 5)).toEqual({ outcomes: [200, 200, 200, 200, 200], lookups: 1 });
});

it('are no fault of the sandbox when the name server does not answer', async () => {
  const failure = Object.assign(new Error('queryA EAI_AGAIN worker-1'), {
    syscall: 'getaddrinfo',
    code: 'EAI_AGAIN',
  });
  expect((await call(() => Promise.reject(failure), 1)).outcomes).toEqual(['unsent']);
});

it('get no second lookup while the first one hangs', () => {
  const ask = vi.fn(() => new Promise<never>(() => undefined));
  const names = new HostNames(ask);
  void names.find('removed');
  const later = performance.now() + 60_000;
  const now = vi.spyOn(performance, 'now').mockReturnValue(later);
  onTestFinished(() => now.mockRestore());
  void names.find('removed');
  expect(ask).toHaveBeenCalledOnce();
});
