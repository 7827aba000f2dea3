/** Modules that export an application for Node's requests, and leave it to others to listen. */
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { adviceFor, findApplication } from '../../../src/runtime/node-application.ts';
import { call } from './serving.ts';

const listen = (): void => undefined;
const answer: RequestListener = (_incoming, response) => void response.end('served');

/** As far as their documentation promises. */
const fastify = () => {
  let isReady = false;
  return {
    listen,
    ready: async () => void (isReady = true),
    routing: ((_incoming, response) =>
      void response.end(isReady ? 'served' : 'too early')) as RequestListener,
  };
};

test.each([
  ['Express', Object.assign((...given: Parameters<RequestListener>) => answer(...given), { listen })],
  ['Koa', { listen, callback: () => answer }],
  ['Fastify', fastify()],
  ['a server', createServer(answer)],
  ['a compiled module', { __esModule: true, default: createServer(answer) }],
])('%s serves', async (_name, main) => {
  const application = await findApplication({ default: main });
  const server = createServer(application);
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  expect((await call({ port, agent: false })).body).toBe('served');
});

test.each([
  ['a handler', () => 'x'],
  ['an application that takes both kinds of requests', { fetch: () => 'x', listen, callback: () => answer }],
  ['null', null],
  ['nothing', undefined],
])('%s is none', async (_name, main) => {
  expect(await findApplication({ default: main })).toBeUndefined();
});

test('a function that takes (request, response) is told what it gets', () => {
  expect(adviceFor(answer)).toMatch('export default createServer(handler)');
  expect(
    adviceFor(async function handler(req: never, res: never) {
      return [req, res];
    }),
  ).toMatch('createServer');
  expect(adviceFor((request: never, env: never) => [request, env])).toBeUndefined();
  expect(adviceFor((request: never) => [request, 'response'])).toBeUndefined();
});
