/** The client that calls gRPC functions: its sessions, and what becomes of calls when one ends. */
import { once } from 'node:events';
import { constants, createServer, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import { createServer as createTcpServer, type AddressInfo, type Server } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { BodyPipe } from '../../../src/proxy/common/body-pipe.ts';
import { SocketUpstream, type UpstreamOptions } from '../../../src/proxy/client/upstream.ts';
import type { SandboxAddress } from '../../../src/core/model/sandbox.ts';
import type { ByteSource } from '../../../src/ports/byte-stream.ts';
import type { Exchange, UpstreamRequest } from '../../../src/ports/upstream.ts';
import { eventually } from '../../fixtures/eventually.ts';

const LONG_MS = 10_000;
const WINDOW_BYTES = 65_535;
/** An empty SETTINGS frame. */
const SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
/** A HEADERS frame with `:status: 200` for a call that nobody made. */
const UNASKED = Buffer.from([0, 0, 1, 1, 4, 0, 0, 0, 9, 0x88]);

const closing: (() => unknown)[] = [];
afterEach(() => Promise.all(closing.splice(0).map((close) => close())));

async function listen(server: Server): Promise<SandboxAddress> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  closing.push(() => void server.close());
  return `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
}

interface Sandbox {
  readonly server: Server;
  readonly address: SandboxAddress;
  readonly sessions: readonly ServerHttp2Session[];
  /** Paths that were called, in order. */
  readonly called: readonly string[];
  readonly streams: readonly ServerHttp2Stream[];
}

async function sandboxOf(
  onStream: (stream: ServerHttp2Stream, path: string) => void = () => undefined,
  maxConcurrentStreams = 100,
): Promise<Sandbox> {
  const server = createServer({ settings: { maxConcurrentStreams } });
  const sandbox = {
    sessions: [] as ServerHttp2Session[],
    called: [] as string[],
    streams: [] as ServerHttp2Stream[],
  };
  server.on('session', (session) => {
    sandbox.sessions.push(session);
    session.on('error', () => undefined);
  });
  server.on('stream', (stream: ServerHttp2Stream, { ':path': path = '' }) => {
    stream.on('error', () => undefined);
    sandbox.called.push(path);
    sandbox.streams.push(stream);
    onStream(stream, path);
  });
  closing.push(() => sandbox.sessions.forEach((session) => session.destroy()));
  return { ...sandbox, server, address: await listen(server) };
}

function open(options: Partial<UpstreamOptions> = {}): SocketUpstream {
  const upstream = new SocketUpstream(options);
  closing.push(() => upstream.close());
  return upstream;
}

interface Call {
  readonly exchange: Exchange;
  /** Status, body, trailers, failure and end, as they came. */
  readonly heard: readonly string[];
  /** Resumes a reader that has paused. */
  readonly readMore: () => void;
}

function call(
  upstream: SocketUpstream,
  address: SandboxAddress,
  target: string,
  options: Partial<UpstreamRequest> = {},
  takesMore = true,
): Call {
  const heard: string[] = [];
  let response: ByteSource | undefined;
  const body = new BodyPipe(
    () => undefined,
    () => undefined,
  );
  body.push(Buffer.from(`body of ${target}`));
  body.end();
  const exchange = upstream.send(
    {
      ...{ address, target, body, method: 'POST', headers: [['host', 'ant']], contentLength: undefined },
      ...{ isGrpc: true, headTimeoutMs: LONG_MS, lingerMs: 0, ...options },
    },
    {
      onResponse: (status, _headers, answer) => {
        heard.push(String(status));
        response = answer;
        answer.start({
          write: (chunk) => heard.push(Buffer.from(chunk).toString()) > 0 && takesMore,
          end: (trailers = []) => heard.push(...trailers.map((trailer) => trailer.join(' '))),
          fail: () => heard.push('broken'),
        });
      },
      onFailure: (failure) => heard.push(failure),
      onDone: (finished) => heard.push(finished ? 'done' : 'given up'),
    },
  );
  return { exchange, heard, readMore: () => response?.resume() };
}

const isOver = ({ heard }: Call): boolean => ['done', 'given up'].includes(heard.at(-1) ?? '');
const over = (...calls: Call[]): Promise<boolean> =>
  eventually('the end', LONG_MS, () => calls.every(isOver));

/** Answers with what it was sent. */
function echo(stream: ServerHttp2Stream): void {
  stream.respond({ ':status': 200 }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.pipe(stream);
}

const ECHOED = (target: string): string[] => ['200', `body of ${target}`, 'grpc-status 0', 'done'];

const callMany = (upstream: SocketUpstream, { address }: Sandbox, count: number): Call[] =>
  Array.from({ length: count }, (_, i) => call(upstream, address, `/${i}`));

it.each([
  [100, 1],
  [3, 3],
  [1, 7],
])('with a limit of %i streams, a burst of seven calls runs at once in %i sessions', async (limit, count) => {
  const sandbox = await sandboxOf(undefined, limit);
  const calls = callMany(open(), sandbox, 7);
  await eventually('all calls', LONG_MS, () => sandbox.called.length === 7);
  sandbox.streams.forEach(echo);
  await over(...calls);
  expect(calls.map(({ heard }) => heard)).toEqual(calls.map((_, i) => ECHOED(`/${i}`)));
  expect(sandbox.sessions).toHaveLength(count);
});

it('additional sessions close while calls continue on the first', async () => {
  const sandbox = await sandboxOf((stream, path) => path === '/short' && echo(stream), 2);
  const upstream = open({ idleMs: 50 });
  const calls = callMany(upstream, sandbox, 6);
  await eventually('all calls', LONG_MS, () => sandbox.called.length === 6);
  sandbox.streams.slice(1).forEach(echo);
  await over(...calls.slice(1));
  while (upstream.connections > 1) await over(call(upstream, sandbox.address, '/short'));
  expect(sandbox.sessions).toHaveLength(3);
  expect(sandbox.sessions[0]?.closed).toBe(false);
});

it('with a limit of no streams, calls wait in one session until the server raises it', async () => {
  const sandbox = await sandboxOf(echo, 0);
  const calls = callMany(open(), sandbox, 3);
  await eventually('the settings', LONG_MS, () => sandbox.sessions[0]?.pendingSettingsAck === false);
  sandbox.sessions[0]?.settings({ maxConcurrentStreams: 3 });
  await over(...calls);
  expect(calls[2]?.heard).toEqual(ECHOED('/2'));
  expect(sandbox.sessions).toHaveLength(1);
});

it('calls wait if the server rejects another connection, which is tried again later', async () => {
  const sandbox = await sandboxOf(undefined, 1);
  let rejected = 0;
  sandbox.server.maxConnections = 1;
  sandbox.server.on('drop', () => rejected++);
  const calls = callMany(open(), sandbox, 3);
  await eventually('the rejection', LONG_MS, () => rejected > 0 && sandbox.called.length === 1);
  sandbox.streams.forEach(echo);
  await eventually('the second call', LONG_MS, () => sandbox.called.length === 2);
  sandbox.server.maxConnections = 2;
  await eventually('the third call', LONG_MS, () => sandbox.called.length === 3);
  sandbox.streams.slice(1).forEach(echo);
  await over(...calls);
  expect(calls.map(({ heard }) => heard)).toEqual(['/0', '/1', '/2'].map(ECHOED));
  expect(rejected).toBeLessThan(3);
});

it('the waiting calls of a forgotten sandbox open no session to its address', async () => {
  const sandbox = await sandboxOf(echo, 1);
  const upstream = open();
  const calls = callMany(upstream, sandbox, 3);
  await Promise.resolve();
  upstream.forget(sandbox.address);
  await over(...calls);
  expect(calls[2]?.heard).toEqual(ECHOED('/2'));
  expect(sandbox.sessions).toHaveLength(1);
});

it('calls wait once the bound on sessions is reached', async () => {
  const sandbox = await sandboxOf(undefined, 1);
  const upstream = open({ sessionsPerAddress: 2 });
  const calls = ['/1', '/2', '/3', '/4', '/5'].map((target) => call(upstream, sandbox.address, target));
  calls[3]?.exchange.cancel();
  for (const running of [2, 4]) {
    await eventually('two more', LONG_MS, () => sandbox.called.length === running);
    sandbox.streams.slice(-2).forEach(echo);
  }
  await over(...calls);
  expect(sandbox.called.toSorted()).toEqual(['/1', '/2', '/3', '/5']);
  expect(sandbox.sessions).toHaveLength(2);
  expect(calls[4]?.heard).toEqual(ECHOED('/5'));
  expect(calls[3]?.heard).toEqual(['done']);
});

it('a call that was refused, or came behind the last one of a closing session, is sent again', async () => {
  const known = new Set<string>();
  const sandbox = await sandboxOf((stream, path) => {
    if (known.has(path)) return echo(stream);
    known.add(path);
    if (path === '/refused') stream.close(constants.NGHTTP2_REFUSED_STREAM);
    else stream.session?.goaway(constants.NGHTTP2_NO_ERROR, Number(stream.id) - 2);
  });
  const upstream = open();
  for (const target of ['/refused', '/behind']) {
    const sent = call(upstream, sandbox.address, target);
    await over(sent);
    expect(sent.heard).toEqual(ECHOED(target));
  }
  expect(sandbox.called).toEqual(['/refused', '/refused', '/behind', '/behind']);
  expect(sandbox.sessions).toHaveLength(2);
});

it('a call that is refused again ends there: its body was read', async () => {
  const sandbox = await sandboxOf((stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM));
  const sent = call(open(), sandbox.address, '/');
  await over(sent);
  expect(sent.heard).toEqual(['lost', 'done']);
  expect(sandbox.called).toHaveLength(2);
});

it('how a call failed is told', async () => {
  const closes = createTcpServer((socket) => socket.destroy());
  const speaksHttp1 = createTcpServer((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'));
  const speaksNonsense = createTcpServer((socket) => {
    socket.on('error', () => undefined).write(SETTINGS);
    socket.on('data', (bytes: Buffer) => bytes.includes('body') && socket.write(UNASKED));
  });
  const dies = await sandboxOf((stream) => stream.session?.destroy());
  const upstream = open();
  const addresses = ['tcp:127.0.0.1:1' as const, dies.address];
  for (const server of [closes, speaksHttp1, speaksNonsense]) addresses.push(await listen(server));
  const calls = addresses.map((address) => call(upstream, address, '/'));
  await over(...calls);
  expect(calls.map(({ heard }) => heard.join())).toEqual([
    'refused,done',
    'lost,done',
    'unsent,done',
    'unsupported,done',
    'protocol,done',
  ]);
});

it('a sandbox that is forgotten keeps its session for the calls that run, and its address gets another', async () => {
  const sandbox = await sandboxOf((stream, path) => path === '/next' && echo(stream));
  const upstream = open();
  const sent = call(upstream, sandbox.address, '/');
  await eventually('the call', LONG_MS, () => sandbox.called.length === 1);
  upstream.forget(sandbox.address);
  await over(call(upstream, sandbox.address, '/next'));
  expect(sandbox.sessions).toHaveLength(2);
  echo(sandbox.streams[0] as ServerHttp2Stream);
  await over(sent);
  expect(sent.heard).toEqual(ECHOED('/'));
  await eventually('its end', LONG_MS, () => upstream.connections === 1);
});

it('a session that nobody uses is closed after a while', async () => {
  const sandbox = await sandboxOf(echo);
  const upstream = open({ idleMs: 50 });
  await over(call(upstream, sandbox.address, '/'));
  expect(await eventually('its end', LONG_MS, () => upstream.connections === 0)).toBe(true);
});

it.each(['read to its end', 'cancelled'])(
  'a call that was answered and reset during its upload leaves no stream when it is %s',
  async (how) => {
    // In one read: `:status: 200`, two DATA frames, empty trailers, and RST_STREAM with NO_ERROR.
    const answerAndReset = Buffer.from([
      ...[0, 0, 1, 1, 4, 0, 0, 0, 1, 0x88],
      ...[0, 0, 1, 0, 0, 0, 0, 0, 1, 97],
      ...[0, 0, 1, 0, 0, 0, 0, 0, 1, 98],
      ...[0, 0, 0, 1, 5, 0, 0, 0, 1],
      ...[0, 0, 4, 3, 0, 0, 0, 0, 1, 0, 0, 0, 0],
    ]);
    const sandbox = createTcpServer((socket) => {
      socket.on('error', () => undefined).write(SETTINGS);
      const answerWhenBlocked = (): void => {
        if (socket.bytesRead > WINDOW_BYTES) socket.off('data', answerWhenBlocked).write(answerAndReset);
      };
      socket.on('data', answerWhenBlocked);
    });
    const upstream = open({ idleMs: 20 });
    const body = new BodyPipe(
      () => undefined,
      () => undefined,
    );
    body.push(Buffer.alloc(2 * WINDOW_BYTES));
    const early = call(upstream, await listen(sandbox), '/early', { body }, false);
    await eventually('the response', LONG_MS, () => early.heard.includes('a'));
    if (how === 'cancelled') early.exchange.cancel();
    await eventually('the end of the idle session', LONG_MS, () => {
      early.readMore();
      return upstream.connections === 0;
    });
    expect(early.heard).toContain(how === 'cancelled' ? 'given up' : 'done');
  },
);

it('a cancelled call holds its slot until the sandbox has read that it is cancelled', async () => {
  const sandbox = await sandboxOf();
  const upstream = open();
  const heeded = call(upstream, sandbox.address, '/', { lingerMs: LONG_MS });
  await eventually('the call', LONG_MS, () => sandbox.called.length === 1);
  heeded.exchange.cancel();
  await over(heeded);
  expect(sandbox.streams[0]?.rstCode).toBe(constants.NGHTTP2_CANCEL);
  expect(heeded.heard).toEqual(['done']);

  const silent = createTcpServer((socket) => {
    socket.write(SETTINGS);
    socket.on('data', () => void (silentHeard = true)).on('error', () => undefined);
    closing.push(() => void socket.destroy());
  });
  let silentHeard = false;
  const ignored = call(upstream, await listen(silent), '/', { lingerMs: 50 });
  await eventually('the other', LONG_MS, () => silentHeard);
  ignored.exchange.cancel();
  await over(ignored);
  expect(ignored.heard).toEqual(['given up']);
});

it('a cancelled call ends even if its answer was complete and nobody had read it', async () => {
  const sandbox = await sandboxOf((stream) => {
    stream.respond({ ':status': 200 });
    stream.write('read');
    setImmediate(() => stream.end('x'.repeat(50_000), () => stream.close(constants.NGHTTP2_NO_ERROR)));
  });
  const upstream = open({ idleMs: 50 });
  const sent = call(upstream, sandbox.address, '/', {}, false);
  await eventually('the end in the sandbox', LONG_MS, () => sandbox.streams[0]?.destroyed);
  await over(call(upstream, sandbox.address, '/next'));
  sent.exchange.cancel();
  await over(sent);
  expect(sent.heard).toEqual(['200', 'read', 'given up']);
  expect(await eventually('the end of its session', LONG_MS, () => upstream.connections === 0)).toBe(true);
});

it('a call may be silent for as long as its sandbox reads what it is sent, and no longer', async () => {
  const sandbox = await sandboxOf();
  const upstream = open();
  const silent = call(upstream, sandbox.address, '/', { headTimeoutMs: 200 });
  const hangs = createTcpServer((socket) => {
    socket.write(SETTINGS);
    socket.on('error', () => undefined).resume();
    closing.push(() => void socket.destroy());
  });
  const hung = call(upstream, await listen(hangs), '/', { headTimeoutMs: 500 });
  await over(hung);
  expect(hung.heard).toEqual(['timeout', 'given up']);
  await eventually('the end of its session', LONG_MS, () => upstream.connections === 1);
  expect(silent.heard).toEqual([]);
  sandbox.streams.forEach(echo);
  await over(silent);
  expect(silent.heard).toEqual(ECHOED('/'));
});

it('a thousand cancelled calls do not end the others', async () => {
  const sandbox = await sandboxOf(undefined, 2_000);
  const upstream = open();
  const stays = call(upstream, sandbox.address, '/stays');
  const calls = Array.from({ length: 1_200 }, () => call(upstream, sandbox.address, '/leaves'));
  await eventually('all', LONG_MS, () => sandbox.called.length === 1_201);
  for (const { exchange } of calls) exchange.cancel();
  await over(...calls);
  const next = call(upstream, sandbox.address, '/next');
  await eventually('the next', LONG_MS, () => sandbox.called.at(-1) === '/next');
  for (const at of [0, -1]) echo(sandbox.streams.at(at) as ServerHttp2Stream);
  await over(stays, next);
  expect([stays.heard, next.heard]).toEqual([ECHOED('/stays'), ECHOED('/next')]);
});
