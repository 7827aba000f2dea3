/** A function hears that its caller has left, whatever was collected in the meantime. */
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { serving } from './serving.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** A server that talks for ever, as a language model seems to. */
async function endless(): Promise<{ readonly url: string; readonly open: Set<unknown> }> {
  const open = new Set();
  const server = createServer((incoming, response) => {
    open.add(incoming);
    response.write('x');
    response.once('close', () => open.delete(incoming));
  });
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`, open };
}

test.each<[string, (received: Request, url: string) => Promise<Response>]>([
  ['the signal', ({ signal }, url) => fetch(url, { signal })],
  ['the request', (received, url) => fetch(url, received)],
  ['a request made of it', (received, url) => fetch(new Request(url, received))],
  ['a clone', (received, url) => fetch(url, received.clone())],
  ['a request made of a clone', (received, url) => fetch(new Request(url, new Request(received.clone())))],
  ['a signal made of it', ({ signal }, url) => fetch(url, { signal: AbortSignal.any([signal]) })],
])('%s, handed to fetch(), ends it', async (_name, pass) => {
  const { url, open } = await endless();
  const port = await serving(async (received) => (await pass(received, url)).text());
  const outgoing = request({ host: '127.0.0.1', port }).once('error', () => undefined);
  outgoing.end();
  await vi.waitFor(() => expect(open.size).toBe(1));
  for (let i = 0; i < 3; i++) {
    await new Promise((next) => setImmediate(next));
    collect();
  }
  outgoing.destroy();
  await vi.waitFor(() => expect(open.size).toBe(0));
});

test('the signal alone has its listeners called', async () => {
  const left = vi.fn<() => void>();
  const called = vi.fn<() => void>();
  const port = await serving(({ signal }) => {
    signal.addEventListener('abort', left);
    called();
    return new Promise(() => undefined);
  });
  const outgoing = request({ host: '127.0.0.1', port }).once('error', () => undefined);
  outgoing.end();
  await vi.waitFor(() => expect(called).toHaveBeenCalled());
  await new Promise((next) => setImmediate(next));
  collect();
  outgoing.destroy();
  await vi.waitFor(() => expect(left).toHaveBeenCalledOnce());
});
