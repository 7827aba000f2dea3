/** Slow uploads, slow handlers and bodies without a length, through a data plane over real sockets. */
import { once } from 'node:events';
import { createServer, request, type IncomingMessage, type RequestListener } from 'node:http';
import { connect } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { BufferBudget } from '../../../src/data-plane/reception/buffered-request.ts';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import type { FrontOptions } from '../../../src/proxy/server/front.ts';
import type { RecordOptions } from '../dispatch/fixtures.ts';
import { liveParts } from './live-plane.ts';
import { MIB } from '../../../src/lib/quantities.ts';

const TIMEOUT_MS = 150;

/** Responds with the announced length and the received one. */
const measure: RequestListener = (incoming, response) =>
  void buffer(incoming).then(
    ({ length }) => response.end(`${incoming.headers['content-length']} ${length}`),
    () => undefined,
  );

async function planeOf(
  handler: RequestListener,
  options: RecordOptions,
  front: Partial<FrontOptions> = {},
  serverFields: object = {},
): Promise<DataPlane> {
  const server = Object.assign(createServer(handler), serverFields).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const sandbox = `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { plane } = await liveParts([{ name: 'ant', sandbox, concurrency: 0, ...options }], { front });
  onTestFinished(async () => {
    await plane.stop();
    server.close();
  });
  return plane;
}

/** Begins a request without a length. `answer` is its status and body. */
type Upload = (plane: DataPlane) => { readonly body: Writable; readonly answer: Promise<string> };

const overHttp1: Upload = ({ callerPort: port }) => {
  const body = request({ port, host: '127.0.0.1', path: '/function/ant', method: 'POST', agent: false });
  body.flushHeaders();
  const answer = once(body, 'response').then(
    async ([response]: IncomingMessage[]) =>
      `${response?.statusCode} ${await text(response as IncomingMessage)}`,
  );
  return { body, answer };
};

const overHttp2: Upload = ({ callerPort }) => {
  const session = connect(`http://127.0.0.1:${callerPort}`);
  const body = session.request({ ':method': 'POST', ':path': '/function/ant' });
  const answer = once(body, 'response')
    .then(async ([head]: Record<string, unknown>[]) => `${String(head?.[':status'])} ${await text(body)}`)
    .finally(() => session.destroy());
  return { body, answer };
};

describe.each([
  ['HTTP/1.1', overHttp1],
  ['HTTP/2', overHttp2],
])('over %s', (_name, upload) => {
  it("the wait for a request body does not count as the function's time", async () => {
    const { body, answer } = upload(await planeOf(measure, { timeoutMs: TIMEOUT_MS }));
    body.write('slow');
    await delay(1.5 * TIMEOUT_MS);
    body.end('ly');
    expect(await answer).toBe('200 undefined 6');
  });

  it('a function that does not read the body times out', async () => {
    const { body, answer } = upload(await planeOf(() => undefined, { timeoutMs: 20 }));
    body.on('error', () => undefined).write(Buffer.alloc(16 * MIB));
    expect(await answer).toMatch(/^504 .*function-timeout/);
    body.destroy();
  });

  it.each([0, 1])(
    'a stalled upload ends with an error that names it (bufferBodyMiB %i)',
    async (bufferBodyMiB) => {
      const { body, answer } = upload(
        await planeOf(measure, { timeoutMs: 20, bufferBodyMiB }, { bodyIdleMs: 60 }),
      );
      body.write('half');
      expect(await answer).toMatch(/^408 .*timed out reading the request body/);
      body.destroy();
    },
  );

  it('a body that finds no room in the buffers is refused', async () => {
    const plane = await planeOf(measure, { bufferBodyMiB: 1 });
    const isExceeded = vi.spyOn(BufferBudget.prototype, 'isExceeded').mockReturnValue(true);
    onTestFinished(() => isExceeded.mockRestore());
    const { body, answer } = upload(plane);
    body.on('error', () => undefined).end(Buffer.alloc(100_000));
    expect(await answer).toMatch(/^503 .*overloaded.*send a Content-Length/);
    body.destroy();
  });

  it('a body up to bufferBodyMiB gets a length, and a larger one arrives whole without it', async () => {
    const plane = await planeOf(measure, { bufferBodyMiB: 1 });
    const answers: string[] = [];
    for (const bytes of [0, 5, MIB, MIB + 1, 3 * MIB]) {
      const { body, answer } = upload(plane);
      body.end(Buffer.alloc(bytes));
      answers.push(await answer);
    }
    expect(answers).toEqual([
      ...[0, 5, MIB].map((bytes) => `200 ${bytes} ${bytes}`),
      ...[MIB + 1, 3 * MIB].map((bytes) => `200 undefined ${bytes}`),
    ]);
  });
});

it('under a concurrency limit, a request that ends long after its timeout does not cost the sandbox', async () => {
  const handler: RequestListener = ({ url }, response) =>
    void setTimeout(() => response.end(), url === '/slow' ? 2.5 * TIMEOUT_MS : 0);
  const plane = await planeOf(
    handler,
    { timeoutMs: TIMEOUT_MS, concurrency: 1 },
    {},
    { httpAllowHalfOpen: true },
  );
  const url = `http://127.0.0.1:${plane.callerPort}/function/ant`;
  expect([(await fetch(`${url}/slow`)).status, (await fetch(url)).status]).toEqual([504, 200]);
});

it('checks do not reach the application, and a response restarts the count of timeouts', async () => {
  const seen: string[] = [];
  const plane = await planeOf(
    ({ method = '', url }, response) => {
      seen.push(`${method} ${url}`);
      if (url !== '/slow') response.end();
    },
    { timeoutMs: TIMEOUT_MS, queueTimeoutMs: 1_000 },
  );
  const paths = ['/slow', '/slow', '/', '/slow', '/'];
  const statuses: number[] = [];
  for (const path of paths)
    statuses.push((await fetch(`http://127.0.0.1:${plane.callerPort}/function/ant${path}`)).status);
  expect(statuses).toEqual([504, 504, 200, 504, 200]);
  expect(seen).toEqual(paths.map((path) => `GET ${path}`));
});
