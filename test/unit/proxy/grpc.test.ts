/** Callers of gRPC, a data plane, and functions that are gRPC servers, over real sockets. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import {
  connect,
  constants,
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { createServer as createSocketServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { Metadata, status } from '@grpc/grpc-js';
import { afterAll, afterEach, describe, expect, it, onTestFinished } from 'vitest';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { limits } from '../../../src/lib/limits.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { antClient, ask, closeAll, outcomeOf, serveAnt, type Handlers } from '../../fixtures/grpc-service.ts';
import { liveEntry } from './live-entry.ts';
import { livePlane } from './live-plane.ts';

const LONG_MS = 10_000;
const planes: DataPlane[] = [];
const { entry, identity } = await liveEntry();
afterAll(() => entry.close());

afterEach(async () => {
  closeAll();
  await Promise.all(planes.splice(0).map((plane) => plane.stop()));
});

/** @param owner the data plane that calls go through */
async function planeOf(sandboxPort: number, owner?: DataPlane, path = 'without TLS'): Promise<number> {
  const peer = owner && `127.0.0.1:${owner.peerPort}`;
  const address = `tcp:127.0.0.1:${sandboxPort}`;
  const plane = await (path === 'without TLS'
    ? livePlane(address, peer)
    : livePlane(entry.add('s', address), peer, {}, identity, path === 'handed over'));
  planes.push(plane);
  return plane.callerPort;
}

async function listen(server: Server): Promise<number> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

async function clientOf(handlers: Handlers, path = 'without TLS'): Promise<ReturnType<typeof antClient>> {
  return antClient(await planeOf(await serveAnt(handlers), undefined, path));
}

describe.each(['without TLS', 'relayed', 'handed over'])('%s', (path) => {
  it('carries calls with one message or a stream of them on either side', async () => {
    const client = await clientOf(
      {
        ask: (call, answer) => answer(null, `${call.request}!`),
        upload: (call, answer) => {
          const heard: string[] = [];
          call.on('data', (text: string) => heard.push(text));
          call.on('end', () => answer(null, heard.join('+')));
        },
        download: (call) => {
          for (const letter of call.request) call.write(letter);
          call.end();
        },
        chat: (call) => {
          call.on('data', (text: string) => call.write(text.toUpperCase()));
          call.on('end', () => call.end());
        },
      },
      path,
    );
    expect(await ask(client, 'hi')).toMatchObject({ code: status.OK, replies: ['hi!'] });

    const replies: string[] = [];
    const upload = client.upload(new Metadata(), {}, (_error, reply) => replies.push(String(reply)));
    for (const text of ['a', 'b', 'c']) upload.write(text);
    upload.end();
    expect(await outcomeOf(upload, replies)).toMatchObject({ code: status.OK, replies: ['a+b+c'] });

    const download = client.download('xyz', new Metadata(), {});
    expect(await outcomeOf(download)).toMatchObject({ code: status.OK, replies: ['x', 'y', 'z'] });

    const chat = client.chat(new Metadata(), {});
    const heard: string[] = [];
    const chatted = outcomeOf(chat, heard);
    for (const text of ['one', 'two']) {
      chat.write(text);
      await eventually('the echo', LONG_MS, () => heard.includes(text.toUpperCase()));
    }
    chat.end();
    expect((await chatted).code).toBe(status.OK);
  });

  it('metadata, statuses and large messages arrive as they were sent', async () => {
    const large = 'x'.repeat(4 << 20);
    const client = await clientOf(
      {
        ask: (call, answer) => {
          if (call.request === 'large') return answer(null, large);
          const head = new Metadata();
          head.set('head', String(call.metadata.get('told')));
          head.set('token-bin', Buffer.from([0, 255]));
          call.sendMetadata(head);
          const trailer = new Metadata();
          trailer.set('tail', '1');
          trailer.set('x-baton-error', 'forged');
          const code = status.FAILED_PRECONDITION;
          return answer({ code, details: 'zu spät, 100 %', metadata: trailer });
        },
        upload: (call, answer) => {
          let length = 0;
          call.on('data', (text: string) => (length += text.length));
          call.on('end', () => answer(null, String(length)));
        },
      },
      path,
    );
    const told = new Metadata();
    told.set('told', 'yes');
    const small = await ask(client, 'small', {}, told);
    expect(small.metadata).not.toHaveProperty('x-baton-error');
    expect(small).toMatchObject({
      ...{ code: status.FAILED_PRECONDITION, details: 'zu spät, 100 %' },
      metadata: {
        head: 'yes',
        'token-bin': Buffer.from([0, 255]),
        tail: '1',
        'x-call-id': expect.any(String),
      },
    });
    expect((await ask(client, 'large')).replies).toEqual([large]);
    const replies: string[] = [];
    const upload = client.upload(new Metadata(), {}, (_error, reply) => replies.push(String(reply)));
    for (let i = 0; i < 3; i++) upload.write(large);
    upload.end();
    expect((await outcomeOf(upload, replies)).replies).toEqual([String(3 * large.length)]);
  });

  it('whoever sends waits for whoever reads, in both directions', async () => {
    const messages = 160;
    const text = 'x'.repeat(1 << 18);
    let ahead = 0;
    let furthest = 0;
    const pour = async (sink: Writable): Promise<void> => {
      for (let i = 0; i < messages; i++) {
        furthest = Math.max(furthest, ++ahead);
        if (!sink.write(text)) await once(sink, 'drain');
      }
      sink.end();
    };
    const sip = async (source: Readable): Promise<void> => {
      source.on('data', () => {
        ahead--;
        source.pause();
        setImmediate(() => source.resume());
      });
      await once(source, 'end');
    };
    const client = await clientOf(
      {
        chat: (call) => void sip(call).then(() => pour(call)),
      },
      path,
    );
    const chat = client.chat(new Metadata(), {});
    await pour(chat);
    await sip(chat);
    expect(ahead).toBe(0);
    expect(furthest).toBeLessThan(limits.http2WindowBytes / text.length + 25);
  });

  it('a call that its caller cancels, or whose deadline is over, is cancelled in the function', async () => {
    const seen: string[] = [];
    const client = await clientOf(
      {
        chat: (call) => {
          const leftMs = Number(call.getDeadline()) - Date.now();
          seen.push(
            leftMs === Number.POSITIVE_INFINITY ? 'no deadline' : leftMs <= 100 ? 'its deadline' : 'another',
          );
          call.on('cancelled', () => seen.push('cancelled'));
        },
      },
      path,
    );
    const given = client.chat(new Metadata(), {});
    const outcome = outcomeOf(given);
    await eventually('the call', LONG_MS, () => seen.length === 1);
    given.cancel();
    expect((await outcome).code).toBe(status.CANCELLED);
    await eventually('its end in the function', LONG_MS, () => seen.length === 2);
    const late = client.chat(new Metadata(), { deadline: Date.now() + 100 });
    expect((await outcomeOf(late)).code).toBe(status.DEADLINE_EXCEEDED);
    await eventually('the end of the other', LONG_MS, () => seen.length === 4);
    expect(seen).toEqual(['no deadline', 'cancelled', 'its deadline', 'cancelled']);
  });

  it('a function that resets a call, or dies of it, ends it with the status that says so', async () => {
    const server = createHttp2Server();
    const sockets: Socket[] = [];
    server.on('connection', (socket: Socket) => sockets.push(socket));
    server.on('stream', (stream: ServerHttp2Stream, headers) => {
      stream.on('error', () => undefined);
      if (headers[':path'] === '/test.Ant/Ask') return stream.close(constants.NGHTTP2_CANCEL);
      stream.respond({ ':status': 200, 'content-type': 'application/grpc' });
      stream.write(Buffer.from([0, 0, 0, 0, 1, 97]), () => sockets[0]?.destroy());
    });
    const client = antClient(await planeOf(await listen(server), undefined, path));
    expect(await ask(client, 'hi')).toMatchObject({ code: status.CANCELLED });
    const outcome = await outcomeOf(client.download('hi', new Metadata(), {}));
    expect(outcome).toMatchObject({ code: status.UNAVAILABLE, replies: ['a'] });
    server.close();
  });
});

it('an error without an answer arrives as a status', async () => {
  const client = await clientOf({
    ask: (_call, answer) => answer({ code: status.NOT_FOUND, details: 'no such ant' }),
  });
  expect(await ask(client, 'hi')).toMatchObject({ code: status.NOT_FOUND, details: 'no such ant' });
  expect((await outcomeOf(client.download('hi', new Metadata(), {}))).code).toBe(status.UNIMPLEMENTED);
});

it('calls go through the data plane that owns their function', async () => {
  const sandbox = await serveAnt({
    ask: (call, answer) => answer(null, String(call.metadata.get('x-baton-peer-token'))),
    chat: (call) => {
      call.on('data', (text: string) => call.write(text.toUpperCase()));
      call.on('end', () => call.emit('error', { code: status.ABORTED, details: 'enough' }));
    },
  });
  await planeOf(sandbox);
  const client = antClient(await planeOf(1, planes[0]));
  expect(await ask(client, 'which token?')).toMatchObject({ code: status.OK, replies: [''] });
  const chat = client.chat(new Metadata(), {});
  const heard: string[] = [];
  const outcome = outcomeOf(chat, heard);
  chat.write('hi');
  await eventually('the echo', LONG_MS, () => heard.length === 1);
  chat.end();
  expect(await outcome).toMatchObject({ code: status.ABORTED, details: 'enough', replies: ['HI'] });
});

it('interim answers and the trailers of a request are passed on', async () => {
  const server = createHttp2Server();
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.additionalHeaders({ ':status': 103, link: '</a.css>' });
    stream.once('trailers', (trailers) =>
      stream.respond({ 'x-heard': trailers['x-end'] }, { endStream: true }),
    );
    stream.resume();
  });
  const session = connect(`http://127.0.0.1:${await planeOf(await listen(server))}`);
  const headers = { ':method': 'POST', ':path': '/function/ant', 'content-type': 'application/grpc' };
  const call = session.request({ ...headers, trailer: 'x-end' }, { waitForTrailers: true });
  call.once('wantTrailers', () => call.sendTrailers({ 'x-end': 'of it', 'x-call-id': 'forged' }));
  call.end('some of it');
  const [hints] = (await once(call, 'headers')) as [IncomingHttpHeaders];
  const [answered] = (await once(call, 'response')) as [IncomingHttpHeaders];
  expect([hints.link, answered['x-heard']]).toEqual(['</a.css>', 'of it']);
  session.destroy();
  server.close();
});

it('a function that does not support HTTP/2 is called by HTTP/1.1, and a gRPC call says what is missing', async () => {
  const versions: string[] = [];
  const server = createServer((request, response) => {
    versions.push(`${request.httpVersion} ${request.headers['content-type']}`);
    response.end('hi');
  });
  const port = await planeOf(await listen(server));
  const { code, details, metadata } = await ask(antClient(port), 'hi');
  expect(code).toBe(status.UNIMPLEMENTED);
  expect(details).toContain('does not support HTTP/2');
  expect(metadata).toMatchObject({ 'x-baton-error': 'unsupported', 'x-call-id': expect.any(String) });

  const session = connect(`http://127.0.0.1:${port}`);
  const plain = session.request({ ':path': '/function/ant', 'content-type': 'text/plain' });
  const [answered] = (await once(plain, 'response')) as [IncomingHttpHeaders];
  expect(answered[':status']).toBe(200);
  session.destroy();
  const headers = { 'content-type': 'application/grpc' };
  expect((await fetch(`http://127.0.0.1:${port}/function/ant`, { headers })).status).toBe(200);
  expect(versions).toEqual(['1.1 text/plain', '1.1 application/grpc']);
  server.close();
});

it.each([
  ['at once', (socket: Socket) => socket.destroy()],
  [
    'with its SETTINGS',
    (socket: Socket) => socket.once('data', () => socket.end('000000040000000000', 'hex')),
  ],
])('a sandbox behind TLS that closes each connection %s fails only the call', async (_when, close) => {
  const path = join(tmpdir(), `baton-grpc-${process.pid}.sock`);
  const server = createSocketServer((socket) => close(socket.on('error', () => undefined)));
  await once(server.listen(path), 'listening');
  onTestFinished(() => void server.close());
  const plane = await livePlane(entry.add('s', `unix:${path}`), undefined, {}, identity);
  planes.push(plane);
  expect((await ask(antClient(plane.callerPort), 'hi')).code).toBe(status.UNAVAILABLE);
});

it('a large reply arrives whole if its sandbox behind TLS then closes the connection', async () => {
  const text = 'x'.repeat(500_000);
  const server = createHttp2Server().on('stream', (stream: ServerHttp2Stream) => {
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(text.length, 1);
    stream.resume().respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }));
    stream.end(Buffer.concat([prefix, Buffer.from(text)]));
    stream.session?.close();
  });
  onTestFinished(() => void server.close());
  const client = antClient(await planeOf(await listen(server), undefined, 'relayed'));
  for (let call = 0; call < 5; call++) {
    const { code, replies } = await ask(client, 'hi');
    expect([code, replies[0]?.length]).toEqual([status.OK, text.length]);
  }
});

it('a name that no function can have is unimplemented', async () => {
  const port = await planeOf(await serveAnt({}));
  const { code, details, metadata } = await ask(antClient(port, 'a_b.baton.localhost'), 'hi');
  expect([code, details]).toEqual([status.UNIMPLEMENTED, `"a_b" is not a valid function name`]);
  expect(metadata['x-call-id']).toEqual(expect.any(String));
});
