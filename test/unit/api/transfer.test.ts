/** POST /v1/leadership/transfer: whom it names, if anybody, and which pages of a browser may ask for it. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { ControlPlaneBackend } from '../../../src/api/server/backend.ts';
import { HttpServer } from '../../../src/api/server/http-server.ts';
import type { ApiService } from '../../../src/api/server/service.ts';
import type { Logger } from '../../../src/ports/system.ts';

let server: HttpServer;
let url: string;

beforeEach(async () => {
  const echo = { call: (_method: string, request: unknown) => Promise.resolve(request) };
  const logger = { error: () => undefined } as unknown as Logger;
  const backend = { members: [{ http: 'http://127.0.0.1:7201' }] };
  server = new HttpServer(echo as unknown as ApiService, backend as unknown as ControlPlaneBackend, {
    host: '127.0.0.1',
    port: 0,
    tokens: { api: undefined, replica: 'r', worker: 'w' },
    version: 'test',
    logger,
  });
  url = `http://127.0.0.1:${await server.listen()}/v1/leadership/transfer`;
});
afterEach(() => server.close());

async function post(body?: unknown): Promise<unknown> {
  const headers = { 'content-type': 'application/json' };
  const sent = body === undefined ? {} : { headers, body: JSON.stringify(body) };
  const response = await fetch(url, { method: 'POST', ...sent });
  return response.json();
}

it('needs no body', async () => {
  expect(await post()).toEqual({ to: '' });
  expect(await post({})).toEqual({ to: '' });
  expect(await post({ to: 'r3' })).toEqual({ to: 'r3' });
});

it.each([
  [{ replica: 'r3' }, 'replica'],
  [{ to: {} }, 'to'],
  [['r3'], 'body'],
])('refuses %j', async (body, path) => {
  expect(await post(body)).toMatchObject({ reason: 'invalid-argument', fields: { path } });
});

it.each([
  ['http://evil.example', 401],
  ['http://localhost.evil.example:80', 401],
  // Of a sandboxed frame, or a file.
  ['null', 401],
  ['http://localhost:3000', 401],
  ['https://127.0.0.1', 401],
  // The dashboard of another replica.
  ['http://127.0.0.1:7201', 200],
  ['http://localhost:7201', 200],
])('without a token, a page of %s is answered %i', async (origin, status) => {
  const response = await fetch(url, { method: 'POST', headers: { origin } });
  expect(response.status).toBe(status);
});

it('without a token, a browser is refused for a page on another loopback port', async () => {
  const headers = { origin: 'http://localhost:3000', 'sec-fetch-site': 'same-site' };
  expect((await fetch(url, { method: 'POST', headers })).status).toBe(401);
});
