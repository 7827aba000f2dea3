/**
 * What a caller reads on its connection, byte for byte, when it or its function does something out of the
 * ordinary.
 */
import { connect, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { SocketFront } from '../../../src/proxy/server/front.ts';
import type { ByteSink, ByteSource } from '../../../src/ports/byte-stream.ts';
import type { InboundRequest } from '../../../src/ports/http-front.ts';
import { eventually } from '../../fixtures/eventually.ts';

const LONG_MS = 5_000;
const MEBIBYTE = 1 << 20;
const GET = 'GET /a HTTP/1.1\r\nhost: a\r\n\r\n';
const POST = 'POST /a HTTP/1.1\r\nhost: a\r\ncontent-length: 0\r\n\r\n';

const fronts: SocketFront[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(fronts.splice(0).map((front) => front.close(0)));
});

interface Caller {
  readonly socket: Socket;
  readonly text: () => string;
  readonly end: () => 'open' | 'ended' | 'reset';
  readonly reads: (text: string) => Promise<boolean>;
  readonly isClosed: () => Promise<boolean>;
}

/** @returns the requests that reached the role, and who sent them */
async function send(
  text: string,
  handler: (request: InboundRequest) => void = () => undefined,
  headerTimeoutMs = LONG_MS,
): Promise<{ requests: InboundRequest[]; caller: Caller }> {
  const front = new SocketFront({ headerTimeoutMs });
  fronts.push(front);
  const requests: InboundRequest[] = [];
  const { port } = await front.listen({ host: '127.0.0.1', port: 0 }, (request) => {
    requests.push(request);
    handler(request);
  });
  const socket = connect(port, '127.0.0.1');
  sockets.push(socket);
  let heard = '';
  let end: 'open' | 'ended' | 'reset' = 'open';
  socket.on('data', (bytes: Buffer) => (heard += bytes.toString('latin1')));
  socket.on('error', () => (end = 'reset'));
  socket.on('close', () => (end = end === 'reset' ? end : 'ended'));
  socket.write(text);
  const caller: Caller = {
    socket,
    text: () => heard,
    end: () => end,
    reads: (wanted) => eventually(wanted, LONG_MS, () => heard.includes(wanted)),
    isClosed: () => eventually('the end', LONG_MS, () => end !== 'open'),
  };
  return { requests, caller };
}

const arrived = (requests: readonly InboundRequest[], count: number): Promise<boolean> =>
  eventually(`request ${count}`, LONG_MS, () => requests.length === count);

function pass(ms: number): Promise<boolean> {
  const end = performance.now() + ms;
  return eventually('the time', LONG_MS, () => performance.now() > end);
}

const yes = (request: InboundRequest | undefined): void => request?.respond(200, [], Buffer.from('yes'));

const statuses = (text: string): string[] => text.match(/HTTP\/1\.1 \d+/g) ?? [];

/** A body whose bytes come when the test says so. */
function slow(): ByteSource & { sink: ByteSink | undefined } {
  return {
    sink: undefined,
    start(sink) {
      this.sink = sink;
    },
    resume() {},
    cancel() {},
  };
}

it('is the head at once, however long the first byte of the body takes', async () => {
  const name = Buffer.from('naïve').toString('latin1');
  const { caller } = await send(GET, (request) => request.respond(200, [['x-name', name]], slow()));
  await caller.reads('\r\n\r\n');
  expect(caller.text()).toContain(`x-name: ${name}\r\n`);
});

it('is its own answer, and then the end, when something follows its last request', async () => {
  const last = GET.replace('\r\n\r\n', '\r\nconnection: close\r\n\r\n');
  const { requests, caller } = await send(last + GET);
  await arrived(requests, 1);
  yes(requests[0]);
  await caller.isClosed();
  expect([statuses(caller.text()), caller.end()]).toEqual([['HTTP/1.1 200'], 'ended']);
});

it('is its own answer when the next request never gets beyond its first line', async () => {
  const { requests, caller } = await send(`${GET}GET /b`, undefined, 50);
  await arrived(requests, 1);
  // Longer than a head may take, and the watch over it.
  await pass(200);
  yes(requests[0]);
  await caller.isClosed();
  expect(statuses(caller.text())).toEqual(['HTTP/1.1 200']);
});

it('ends the connection behind an answer that had begun when nonsense came', async () => {
  const body = slow();
  const { caller } = await send(GET, (request) => request.respond(200, [], body));
  await caller.reads('\r\n\r\n');
  caller.socket.write('nonsense\r\n\r\n');
  // Read before what comes next is written.
  await eventually(
    'a while',
    LONG_MS,
    (
      (end) => () =>
        performance.now() > end
    )(performance.now() + 50),
  );
  body.sink?.write(Buffer.from('whole'));
  body.sink?.end();
  await caller.isClosed();
  expect(caller.text()).toContain('5\r\nwhole\r\n0\r\n\r\n');
});

it('says that it is the last one when most of an upload is still to come, and waits for as long as it comes', async () => {
  const head = `POST /a HTTP/1.1\r\nhost: a\r\ncontent-length: ${MEBIBYTE}\r\n\r\n`;
  const { caller } = await send(head, yes);
  await caller.reads('yes');
  expect(caller.text().toLowerCase()).toContain('connection: close');
  // Longer than silence is borne.
  for (let piece = 0; piece < 4; piece++) {
    await pass(400);
    caller.socket.write(Buffer.alloc(MEBIBYTE / 4));
  }
  await caller.isClosed();
  expect(caller.end()).toBe('ended');
});

it('can be read by a caller that still sends when its request is refused', async () => {
  const head = `POST /a HTTP/1.1\r\nhost: a b\r\ncontent-length: ${32 * MEBIBYTE}\r\n\r\n`;
  const { caller } = await send(head);
  caller.socket.write(Buffer.alloc(32 * MEBIBYTE));
  await caller.isClosed();
  expect([statuses(caller.text()), caller.end()]).toEqual([['HTTP/1.1 400'], 'ended']);
});

it('leaves the connection open when little is left of a request', async () => {
  const { caller } = await send('POST /a HTTP/1.1\r\nhost: a\r\ncontent-length: 3\r\n\r\n', yes);
  await caller.reads('yes');
  caller.socket.write(`abc${GET}`);
  await eventually('both', LONG_MS, () => statuses(caller.text()).length === 2);
  expect(caller.text().toLowerCase()).not.toContain('connection: close');
});

it('ends in a reset for HTTP/1.0 when it is broken: an end would make it whole', async () => {
  const body = slow();
  const { caller } = await send('GET /a HTTP/1.0\r\n\r\n', (request) => request.respond(200, [], body));
  body.sink?.write(Buffer.from('half'));
  await caller.reads('\r\n\r\n');
  body.sink?.fail(new Error('the sandbox died'));
  await caller.isClosed();
  expect(caller.end()).toBe('reset');
});

it('comes before the next request begins, unless both only read', async () => {
  const { requests, caller } = await send(GET + GET + POST + GET + GET);
  await arrived(requests, 2);
  yes(requests[1]);
  yes(requests[0]);
  await arrived(requests, 3);
  expect(requests[2]?.method).toBe('POST');
  await eventually('two answers', LONG_MS, () => statuses(caller.text()).length === 2);
  expect(requests.length).toBe(3);
  yes(requests[2]);
  await arrived(requests, 5);
  yes(requests[3]);
  yes(requests[4]);
  await eventually('all answers', LONG_MS, () => statuses(caller.text()).length === 5);
});

it('is not waited for by a caller that sent nonsense and left', async () => {
  const { requests, caller } = await send(`${GET}nonsense\r\n\r\n`);
  await arrived(requests, 1);
  let isLeft = false;
  requests[0]?.onGone(() => (isLeft = true));
  await pass(20);
  expect(isLeft).toBe(false);
  caller.socket.end();
  await eventually('it to be heard', LONG_MS, () => isLeft);
});

it('begins nothing that waited for its turn when the caller has left', async () => {
  const { requests, caller } = await send(POST + POST);
  await arrived(requests, 1);
  let isLeft = false;
  requests[0]?.onGone(() => (isLeft = true));
  caller.socket.destroy();
  await eventually('it to be heard', LONG_MS, () => isLeft);
  await new Promise((resolve) => setImmediate(resolve));
  expect(requests.length).toBe(1);
});

it('goes by the authority of an absolute target, whatever Host says', async () => {
  const { requests } = await send(
    'GET http://Hello:81/x?y HTTP/1.1\r\nhost: proxy\r\naccept: a\r\n\r\n',
    yes,
  );
  await arrived(requests, 1);
  const { host, target, headers } = requests[0] as InboundRequest;
  expect({ host, target, headers }).toEqual({
    host: 'hello',
    target: '/x?y',
    headers: [
      ['host', 'hello:81'],
      ['accept', 'a'],
    ],
  });
});

it('is passed on a piece at a time, so that small answers do not wait for large ones', async () => {
  const left = Array.from({ length: 24 }, () => Buffer.alloc(65_536));
  const large: ByteSource = { start: (sink) => (large.resume = () => pour(sink)), resume() {}, cancel() {} };
  function pour(sink: ByteSink): void {
    for (let piece = left.pop(); piece !== undefined; piece = left.pop()) if (!sink.write(piece)) return;
    sink.end();
  }
  const { caller } = await send(GET, (request) => request.respond(200, [], large));
  await caller.reads('\r\n\r\n');
  large.resume();
  const perTurn: number[] = [];
  while (left.length > 0) {
    const before = left.length;
    await new Promise((resolve) => setImmediate(resolve));
    perTurn.push(before - left.length);
  }
  expect(Math.max(...perTurn)).toBe(1);
});

it('is plain HTTP/1.1 for a caller that offers h2c', async () => {
  const offer = 'connection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AAMAAABk\r\n\r\n';
  const { caller } = await send(GET.replace(/\r\n$/, offer), yes);
  await caller.reads('yes');
  expect(statuses(caller.text())).toEqual(['HTTP/1.1 200']);
});
