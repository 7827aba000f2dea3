import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { statusAt } from '../../../src/sandbox/process/start/readiness.ts';

test.each([
  ['localhost', 200],
  ['shop.baton.localhost', 200],
  ['127.0.0.1', 200],
  ['127.0.0.1:PORT', 200],
  ['shop.example', 400],
])('the readiness check of a program that allows only the host %s gets %i', async (allowed, status) => {
  const server = createServer(({ headers, socket }, response) =>
    response.writeHead(headers.host === allowed.replace('PORT', String(socket.localPort)) ? 200 : 400).end(),
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  expect(await statusAt('127.0.0.1', (server.address() as AddressInfo).port, '/health', 'shop')).toBe(status);
});
