/** WebSockets to real sandboxes, through a data plane. */
import type { IncomingHttpHeaders } from 'node:http';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { WebSocket, type ClientOptions } from 'ws';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { honoChat } from '../../fixtures/hono-chat.ts';
import { livePlane } from '../../unit/proxy/live-plane.ts';
import { call, makeBench, open as request, program, ROOT, type Bench, type Started } from './harness.ts';

const WAIT = { timeout: 20_000, interval: 20 };
const MESSAGES = 10_000;
const WS = pathToFileURL(join(ROOT, 'node_modules/ws/wrapper.mjs')).href;
const PROGRAM = {
  'program.mjs': `import { WebSocketServer } from '${WS}';
    new WebSocketServer({ port: process.env.PORT, host: process.env.HOST })
      .on('connection', (socket) => socket.on('message', (data, binary) => socket.send(data, { binary })));`,
};

/** The body of a function that has `socket`, and returns `response`. */
const socketed = (body: string, options = ''): Record<string, string> => ({
  'main.mjs': `export default (request, env, ctx) => {
    const { socket, response } = ctx.upgradeWebSocket(request${options});
    ${body}
    return response;
  };`,
});

let bench: Bench;
const planes: DataPlane[] = [];
const clients: WebSocket[] = [];

beforeAll(async () => {
  bench = await makeBench({ stemCells: 2, ports: await freeRange(100) });
  await bench.driver.prepare();
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.terminate();
  await Promise.all(planes.splice(0).map((plane) => plane.stop()));
});
afterAll(() => bench.remove());

interface Client {
  readonly socket: WebSocket;
  readonly heard: (string | Buffer)[];
  readonly closed: Promise<string>;
  /** Of the 101. */
  readonly headers: IncomingHttpHeaders;
}

/** Resolves when it is open. */
async function open(
  { address }: Started,
  protocols: string[] = [],
  options: ClientOptions = {},
): Promise<Client> {
  const plane = await livePlane(address);
  planes.push(plane);
  const socket = new WebSocket(`ws://127.0.0.1:${plane.callerPort}/function/ant`, protocols, options);
  clients.push(socket);
  const heard: (string | Buffer)[] = [];
  socket.on('message', (data: Buffer, isBinary) => heard.push(isBinary ? data : data.toString()));
  const closed = new Promise<string>((resolve) =>
    socket.on('close', (code, reason) => resolve(`${code} ${reason.toString()}`.trim())),
  );
  let headers: IncomingHttpHeaders = {};
  socket.once('upgrade', (response) => (headers = response.headers));
  await new Promise((resolve, reject) => socket.once('open', resolve).once('error', reject));
  return { socket, heard, closed, headers };
}

test.each([
  ['a program', PROGRAM, program(process.execPath, 'program.mjs')],
  ['a function', socketed(`socket.onmessage = ({ data }) => socket.send(data);`), {}],
])('%s answers ten thousand messages in order, texts and bytes', async (_name, files, spec) => {
  const { socket, heard, closed } = await open(await bench.start(files, spec));
  const sent = Array.from({ length: MESSAGES }, (_, n) =>
    n % 2 === 0 ? `message ${n}` : Buffer.from([n & 255, n >> 8]),
  );
  for (const message of sent) socket.send(message);
  await vi.waitFor(() => expect(heard.length).toBe(MESSAGES), WAIT);
  expect(heard).toEqual(sent);
  socket.close(1000, 'thanks');
  expect(await closed).toBe('1000 thanks');
});

describe('a function’s socket', () => {
  test('has the events and states of the standard, and begins with the binary type of Deno', async () => {
    const source = `
      const seen = [socket.readyState];
      try { socket.send('early'); } catch (error) { seen.push(error.name); }
      socket.addEventListener('open', { handleEvent: (event) => seen.push(event.type, socket.readyState) }, { once: true });
      const never = () => seen.push('never');
      socket.addEventListener('open', never);
      socket.removeEventListener('open', never);
      socket.onmessage = ({ data, target }) => {
        seen.push(data instanceof ArrayBuffer ? 'ArrayBuffer' : data instanceof Blob ? 'Blob of ' + data.size : data);
        socket.binaryType = 'blob';
        if (data === 'tell') target.send(JSON.stringify([...seen, socket.protocol, socket.url, socket instanceof EventTarget]));
      };
      socket.onclose = ({ code, reason, wasClean }) => console.log('closed', code, reason, wasClean);`;
    const sandbox = await bench.start(socketed(source, `, { protocol: 'b' }`));
    const { socket, heard, closed } = await open(sandbox, ['a', 'b']);
    expect(socket.protocol).toBe('b');
    for (const message of [Buffer.from('x'), Buffer.from('y'), 'tell']) socket.send(message);
    await vi.waitFor(() => expect(heard).toHaveLength(1), WAIT);
    expect(JSON.parse(heard[0] as string)).toEqual([
      ...[0, 'InvalidStateError', 'open', 1, 'ArrayBuffer', 'Blob of 1', 'tell'],
      ...['b', expect.stringMatching(/^ws:\/\/127\.0\.0\.1:\d+\/$/), true],
    ]);
    socket.close(4000, 'enough');
    await closed;
    await vi.waitFor(() => expect(bench.textOf(sandbox.id)).toEqual(['closed 4000 enough true']), WAIT);
  });

  test('leaves nothing of its request when it is closed', async () => {
    const sandbox = await bench.start({
      'main.mjs': `import v8 from 'node:v8';
        import vm from 'node:vm';
        v8.setFlagsFromString('--expose-gc');
        const gc = vm.runInNewContext('gc');
        let collected = 0;
        const registry = new FinalizationRegistry(() => collected++);
        export default (request, env, ctx) => {
          gc();
          if (!request.headers.has('upgrade')) return collected;
          registry.register(request);
          return ctx.upgradeWebSocket(request).response;
        };`,
    });
    const { socket, closed } = await open(sandbox);
    socket.close();
    await closed;
    await vi.waitFor(async () => expect((await call(sandbox.address)).body).toBe('1'), WAIT);
  });

  test('outlives a listener that throws, which is in the log', async () => {
    const sandbox = await bench.start(
      socketed(`socket.onmessage = ({ data }) => { if (data === 'bad') throw new RangeError('not that'); socket.send(data); };
        socket.addEventListener('message', async ({ data }) => { if (data === 'bad') throw new RangeError('nor that'); });`),
    );
    const { socket, heard } = await open(sandbox);
    for (const message of ['bad', 'good']) socket.send(message);
    await vi.waitFor(() => expect(heard).toEqual(['good']), WAIT);
    await vi.waitFor(
      () =>
        expect(bench.textOf(sandbox.id).join('\n')).toMatch(/RangeError: not that\n.*main\.mjs[^]*nor that/),
      WAIT,
    );
  });

  test('is closed with 1009 by a message over 16 MiB, and takes one of that size', async () => {
    const { socket, heard, closed } = await open(
      await bench.start(socketed(`socket.onmessage = ({ data }) => socket.send(String(data.byteLength));`)),
    );
    socket.send(Buffer.alloc(16 << 20));
    await vi.waitFor(() => expect(heard).toEqual([String(16 << 20)]), WAIT);
    socket.send(Buffer.alloc((16 << 20) + 1));
    expect(await closed).toBe('1009');
  });

  test('is closed with 1001 when the sandbox is drained, after the requests and the work that run', async () => {
    const sandbox = await bench.start({
      'main.mjs': `export default async (request, env, ctx) => {
        const later = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
        if (request.headers.get('upgrade') === null) { console.log('called'); await later(300); return 'done'; }
        const { socket, response } = ctx.upgradeWebSocket(request);
        socket.onmessage = () => ctx.waitUntil(later(600).then(() => socket.send('worked')));
        return response;
      };`,
    });
    const { socket, heard, closed } = await open(sandbox);
    const answer = call(sandbox.address, { path: '/' });
    socket.send('work');
    await new Promise((resolve) => socket.once('pong', resolve).ping());
    await vi.waitFor(() => expect(bench.textOf(sandbox.id)).toEqual(['called']), WAIT);
    bench.driver.drain(sandbox.id, 20_000);
    expect((await answer).body).toBe('done');
    expect(await closed).toBe('1001');
    expect(heard).toEqual(['worked']);
    await vi.waitFor(() => expect(bench.exitsOf(sandbox.id)).toMatchObject([{ reason: 'drained' }]), WAIT);
  });
});

test('a function’s socket is closed with 1001 also if an answer does not end before the drain is over', async () => {
  const sandbox = await bench.start({
    'main.mjs': `export default (request, env, ctx) => request.headers.get('upgrade') === 'websocket'
      ? ctx.upgradeWebSocket(request).response
      : new Response(new ReadableStream({ start: (controller) => controller.enqueue(new Uint8Array(1)) }));`,
  });
  const { closed } = await open(sandbox);
  const endless = await request(sandbox.address);
  bench.driver.drain(sandbox.id, 600);
  expect(await closed).toBe('1001');
  await expect(endless.toArray()).rejects.toThrow('aborted');
});

describe('an upgrade', () => {
  test('passes Hono’s middleware, which adds its headers or refuses', async () => {
    const sandbox = await bench.start({ 'main.mjs': honoChat() });
    await expect(open(sandbox)).rejects.toThrow('Unexpected server response: 401');
    const asked = { origin: 'https://app.test', headers: { authorization: 'Bearer key' } };
    const { socket, heard, headers } = await open(sandbox, [], asked);
    expect(headers).toMatchObject({
      'access-control-allow-origin': 'https://app.test',
      'x-frame-options': 'SAMEORIGIN',
      'set-cookie': ['before=1; Path=/', 'after=2; Path=/'],
    });
    socket.send(Buffer.alloc(1_000));
    await vi.waitFor(() => expect(heard).toEqual(['1000 bytes']), WAIT);
  });

  const FIELDS = `[['x-name', ' Zoë '], ['upgrade', 'h2c'], ['connection', 'close'], ['sec-websocket-accept', 'x'],
    ['sec-websocket-protocol', 'x'], ['content-length', '5'], ['transfer-encoding', 'chunked'], ['content-type', 'a/b']]`;
  const IN_PLACE = `for (const field of ${FIELDS}) response.headers.set(...field);`;

  test.each([
    ['its response', IN_PLACE, []],
    ['its response of Node’s class', IN_PLACE, [{ name: 'BATON_WEB_CLASSES', value: 'node' }]],
    ['a clone', `${IN_PLACE} return response.clone();`, []],
    ['a new response', `return new Response(undefined, { status: 101, headers: ${FIELDS} });`, []],
    [
      'a polyfill’s response',
      `return new class { status = 101; headers = ${FIELDS}; arrayBuffer() {} };`,
      [],
    ],
  ])('has the headers of %s, except those of the handshake and of a body', async (_, code, env) => {
    const source = socketed(`socket.onopen = () => socket.send('größe'); ${code}`);
    const { heard, headers } = await open(await bench.start(source, { env }));
    expect(headers).toMatchObject({ 'x-name': 'Zoë', upgrade: 'websocket', connection: 'upgrade' });
    expect(Object.keys(headers).join()).not.toMatch(/content-|transfer-|protocol/);
    await vi.waitFor(() => expect(heard).toEqual(['größe']), WAIT);
  });

  test.each([
    [
      'no call of upgradeWebSocket',
      { 'main.mjs': `export default () => new Response(null, { status: 101 });` },
    ],
    ['a header that HTTP forbids', socketed(`response.headers.set('x-a', 'a\\x01');`)],
  ])('with %s gets 500', async (_, files) => {
    await expect(open(await bench.start(files))).rejects.toThrow('Unexpected server response: 500');
  });
});

describe('a function that is asked for a WebSocket', () => {
  test('may answer with anything else', async () => {
    const sandbox = await bench.start({
      'main.mjs': `export default () => new Response('x'.repeat(1e6), { status: 403 });`,
    });
    await expect(open(sandbox)).rejects.toThrow('Unexpected server response: 403');
  });

  test('and cannot give one answers 500, and says why in its log', async () => {
    const sandbox = await bench.start(socketed('', `, { protocol: 'c' }`));
    await expect(open(sandbox, ['a', 'b'])).rejects.toThrow('Unexpected server response: 500');
    await vi.waitFor(
      () => expect(bench.textOf(sandbox.id)[0]).toBe('TypeError: the caller does not offer the protocol c'),
      WAIT,
    );
  });

  test('cannot give one to a plain request', async () => {
    const sandbox = await bench.start(socketed(''));
    expect(await call(sandbox.address)).toMatchObject({
      status: 500,
      headers: { 'x-function-error': 'TypeError' },
    });
    await vi.waitFor(
      () =>
        expect(bench.textOf(sandbox.id)[0]).toMatch(
          /^TypeError: upgradeWebSocket: this request is not a WebSocket upgrade/,
        ),
      WAIT,
    );
  });
});
