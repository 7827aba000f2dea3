import { expect, it, onTestFinished } from 'vitest';
import type { ControlPlaneBackend } from '../../../src/api/server/backend.ts';
import { HttpServer } from '../../../src/api/server/http-server.ts';
import { isFromOtherPage } from '../../../src/api/server/origins.ts';
import type { ApiService } from '../../../src/api/server/service.ts';
import type { Logger } from '../../../src/ports/system.ts';
import { http } from '../../e2e/harness.ts';

const host = '127.0.0.1:7200';

it.each([
  ['a client that is no browser', {}],
  ['the listener’s own page', { origin: 'http://127.0.0.1:7200' }],
  ['its page under another loopback name', { origin: 'http://localhost:7200' }],
  ['its page through a forwarded port', { host: 'localhost:9', origin: 'http://localhost:9' }],
  ['its page behind a local reverse proxy', { origin: 'http://localhost', 'sec-fetch-site': 'same-origin' }],
  ['a link on another site', { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }],
])('accepts %s', (_title, headers) => {
  expect(isFromOtherPage({ host, ...headers })).toBe(false);
});

it.each([
  ['another site', { origin: 'https://evil.example' }],
  [
    'a name that resolves to loopback',
    { origin: 'http://evil.example:7200', 'sec-fetch-site': 'same-origin' },
  ],
  ['a function’s page', { origin: 'http://127.0.0.1:8080', 'sec-fetch-site': 'same-site' }],
  ['a sandboxed frame', { origin: 'null' }],
  ['an image on another site', { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'image' }],
])('refuses %s', (_title, headers) => {
  expect(isFromOtherPage({ host, ...headers })).toBe(true);
});

it('with a token, accepts any host and origin, and lets only the pages of replicas read replies', async () => {
  const service = { call: () => Promise.resolve({}) } as unknown as ApiService;
  const backend = { members: [{ http: 'http://r2.internal:7200' }] } as unknown as ControlPlaneBackend;
  const tokens = { api: 'secret', replica: 'r', worker: 'w' };
  const server = new HttpServer(service, backend, {
    host: '127.0.0.1',
    port: 0,
    tokens,
    version: 'test',
    logger: {} as Logger,
  });
  const base = `http://127.0.0.1:${await server.listen()}`;
  onTestFinished(() => server.close());
  const from = async (origin: string, method = 'GET'): Promise<unknown> => {
    const token = method === 'GET' && { authorization: 'Bearer secret' };
    const { status, headers } = await http(`${base}/v1/replica`, {
      method,
      headers: { origin, host: 'baton.example', ...token },
    });
    return [status, headers['access-control-allow-origin']];
  };
  expect(await from('http://r2.internal:7200', 'OPTIONS')).toEqual([204, 'http://r2.internal:7200']);
  expect(await from('http://r2.internal:7200')).toEqual([200, 'http://r2.internal:7200']);
  expect(await from('http://evil.example', 'OPTIONS')).toEqual([401, undefined]);
  expect(await from('http://evil.example')).toEqual([200, undefined]);
  // The page that asks for the token needs none.
  expect((await http(`${base}/dashboard`, { headers: { host: 'baton.example' } })).status).toBe(302);
});
