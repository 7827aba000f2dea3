/** A listener that ends in good order: nothing that had reached it is lost, and nobody is kept. */
import { connect, type Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { SocketFront } from '../../../src/proxy/server/front.ts';
import type { ByteSink } from '../../../src/ports/byte-stream.ts';
import type { InboundRequest } from '../../../src/ports/http-front.ts';
import { eventually } from '../../fixtures/eventually.ts';

const GRACE_MS = 10_000;
const LONG_MS = 5_000;
const MEBIBYTE = 1 << 20;
const GET = 'GET /a HTTP/1.1\r\nhost: a\r\n\r\n';

class Caller {
  text = '';
  end: 'open' | 'ended' | 'reset' = 'open';
  readonly socket: Socket;

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1');
    this.socket.on('data', (chunk) => (this.text += chunk.toString()));
    this.socket.on('error', () => (this.end = 'reset'));
    this.socket.on('close', () => {
      if (this.end === 'open') this.end = 'ended';
    });
  }

  get answers(): number {
    return this.text.split('HTTP/1.1 200').length - 1;
  }

  get isToldToLeave(): boolean {
    return this.text.toLowerCase().includes('connection: close');
  }

  ask(): void {
    this.socket.write(GET);
  }

  async answered(count: number): Promise<void> {
    await eventually(`answer ${count}`, LONG_MS, () => this.answers === count);
  }

  async ended(): Promise<void> {
    await eventually('the end', LONG_MS, () => this.end !== 'open');
  }
}

const callers: Caller[] = [];
const fronts: SocketFront[] = [];

const yes = (request: InboundRequest): void => request.respond(200, [], Buffer.from('yes'));

const serve = async (
  handler = yes,
  lastCallMs = 100,
  bodyIdleMs = LONG_MS,
): Promise<{ front: SocketFront; port: number }> => {
  const front = new SocketFront({ lastCallMs, bodyIdleMs });
  fronts.push(front);
  return { front, ...(await front.listen({ host: '127.0.0.1', port: 0 }, handler)) };
};

const call = (port: number): Caller => {
  const caller = new Caller(port);
  callers.push(caller);
  return caller;
};

/** Nobody can come any more. */
const shut = (port: number): Promise<boolean> =>
  eventually('a refusal', LONG_MS, async () => {
    const another = call(port);
    await eventually('an answer of the system', LONG_MS, () => another.socket.readyState !== 'opening');
    another.socket.destroy();
    return another.end === 'reset';
  });

afterEach(async () => {
  for (const { socket } of callers.splice(0)) socket.destroy();
  await Promise.all(fronts.splice(0).map((front) => front.close(0)));
});

it('serves a request that had arrived on an idle connection and was not read yet', async () => {
  const { front, port } = await serve(yes, 0);
  const caller = call(port);
  caller.ask();
  await caller.answered(1);
  caller.ask();
  const closed = front.close(GRACE_MS);
  await caller.answered(2);
  await closed;
  await caller.ended();
  expect(caller.end).toBe('ended');
});

it('serves connections that the kernel had accepted and the listener had not', async () => {
  const { front, port } = await serve();
  const many = Array.from({ length: 40 }, () => call(port));
  for (const caller of many) caller.ask();
  await new Promise<void>((resolve) => process.nextTick(resolve));
  const closed = front.close(GRACE_MS);
  await closed;
  for (const caller of many) await caller.ended();
  expect(new Set(many.map(({ end, answers }) => `${end}, ${answers}`))).toEqual(new Set(['ended, 1']));
});

it('serves one more request on a connection that was used just before', async () => {
  const { front, port } = await serve(yes, LONG_MS);
  const caller = call(port);
  caller.ask();
  await caller.answered(1);
  const closed = front.close(GRACE_MS);
  await shut(port);
  caller.ask();
  await caller.answered(2);
  await closed;
  expect([caller.end, caller.isToldToLeave]).toEqual(['ended', true]);
});

it('keeps idle connections open while a caller uses one after the other', async () => {
  // The time passes only between two requests, so a slow machine changes nothing.
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const { front, port } = await serve(yes, 100);
  const pool = Array.from({ length: 3 }, () => call(port));
  for (const caller of pool) caller.ask();
  for (const caller of pool) await caller.answered(1);
  nowMs += 200;
  const closed = front.close(GRACE_MS);
  await shut(port);
  for (const [used, caller] of pool.entries()) {
    nowMs += 60;
    const sweeps = clock.mock.calls.length;
    await eventually('a sweep', LONG_MS, () => clock.mock.calls.length > sweeps + 20);
    caller.ask();
    await caller.answered(2);
    await eventually('its end', LONG_MS, () => front.connections === pool.length - used - 1);
  }
  await closed;
  expect(pool.map(({ isToldToLeave }) => isToldToLeave)).toEqual([true, true, true]);
});

it('keeps nobody who is silent: not one that was just used, not one that never asked', async () => {
  const { front, port } = await serve();
  const used = call(port);
  used.ask();
  await used.answered(1);
  const silent = call(port);
  await eventually('a connection', LONG_MS, () => silent.socket.readyState === 'open');
  await front.close(GRACE_MS);
  await used.ended();
  await silent.ended();
  expect([used.end, silent.end]).toEqual(['ended', 'ended']);
});

it('lets what runs finish, and breaks off what outlives the grace', async () => {
  const running: InboundRequest[] = [];
  const { front, port } = await serve((request) => void running.push(request));
  const [first, second] = [call(port), call(port)];
  first.ask();
  await eventually('the first', LONG_MS, () => running.length === 1);
  second.ask();
  await eventually('both', LONG_MS, () => running.length === 2);
  const closed = front.close(300);
  await shut(port);
  running[0]?.respond(200, [], Buffer.from('late'));
  await first.answered(1);
  await closed;
  await second.ended();
  expect([first.isToldToLeave, second.answers]).toEqual([true, 0]);
});

it('waits for a request whose head has begun', async () => {
  const { front, port } = await serve();
  const caller = call(port);
  caller.ask();
  await caller.answered(1);
  caller.socket.write(GET.slice(0, 10));
  const silent = call(port);
  await eventually('a connection', LONG_MS, () => silent.socket.readyState === 'open');
  let isClosed = false;
  const closed = front.close(GRACE_MS).then(() => (isClosed = true));
  await silent.ended();
  expect([silent.end, isClosed]).toEqual(['ended', false]);
  caller.socket.write(GET.slice(10));
  await caller.answered(2);
  await closed;
});

it('closes what only ever sends what is no request', async () => {
  const { front, port } = await serve();
  const caller = call(port);
  caller.ask();
  await caller.answered(1);
  caller.socket.write('\r\n');
  await front.close(GRACE_MS);
  await caller.ended();
  expect(caller.end).toBe('ended');
});

it('answers requests that came in one piece, and tells only with the last answer', async () => {
  const waiting: InboundRequest[] = [];
  const { front, port } = await serve((request) => void waiting.push(request));
  const caller = call(port);
  caller.socket.write(GET + GET);
  await eventually('both', LONG_MS, () => waiting.length === 2);
  const closed = front.close(GRACE_MS);
  await shut(port);
  waiting[0]?.respond(200, [], Buffer.from('one'));
  await caller.answered(1);
  expect(caller.isToldToLeave).toBe(false);
  waiting[1]?.respond(200, [], Buffer.from('two'));
  await caller.answered(2);
  expect(caller.isToldToLeave).toBe(true);
  await closed;
});

it('carries out nothing behind the last answer, in whatever order the answers are ready', async () => {
  const waiting: InboundRequest[] = [];
  const { front, port } = await serve((request) => void waiting.push(request));
  const caller = call(port);
  caller.socket.write(GET + GET);
  await eventually('both', LONG_MS, () => waiting.length === 2);
  const closed = front.close(GRACE_MS);
  await shut(port);
  waiting[1]?.respond(200, [], Buffer.from('two'));
  let end = (): void => undefined;
  const slow = {
    start(sink: ByteSink) {
      sink.write(Buffer.from('one'));
      end = () => sink.end();
    },
    resume() {},
    cancel() {},
  };
  waiting[0]?.respond(200, [], slow);
  await caller.answered(1);
  caller.ask();
  // Whatever has arrived is read in a turn of the loop.
  for (let turns = 0; turns < 10; turns++) await turn();
  end();
  await closed;
  await caller.ended();
  expect([waiting.length, caller.answers]).toEqual([2, 2]);
});

it('lets a caller that still sends read its last answer', async () => {
  const { front, port } = await serve((request) => {
    if (request.method === 'POST') held = request;
    else yes(request);
  });
  let held: InboundRequest | undefined;
  const caller = call(port);
  caller.socket.write(`POST /a HTTP/1.1\r\nhost: a\r\ncontent-length: ${8 * MEBIBYTE}\r\n\r\n`);
  const sending = setInterval(() => {
    if (caller.socket.writable) caller.socket.write(Buffer.alloc(MEBIBYTE / 16));
    else clearInterval(sending);
  }, 1);
  await eventually('the request', LONG_MS, () => held !== undefined);
  const closed = front.close(GRACE_MS);
  await shut(port);
  held?.respond(200, [], Buffer.from('no more'));
  await closed;
  await caller.ended();
  expect([caller.end, caller.answers]).toEqual(['ended', 1]);
});

it('tells every request of a connection that its caller has left', async () => {
  const left: string[] = [];
  let arrived = 0;
  const { port } = await serve((request) => {
    const name = `request ${++arrived}`;
    request.onGone((how) => void left.push(`${name}: ${how}`));
  });
  const caller = call(port);
  caller.socket.write(GET + GET);
  await eventually('both', LONG_MS, () => arrived === 2);
  caller.socket.destroy();
  await eventually('both to hear of it', LONG_MS, () => left.length === 2);
  expect(left.toSorted()).toEqual(['request 1: left', 'request 2: left']);
});

it('does not take an answer that waits for its turn for one that nobody reads', async () => {
  const waiting: InboundRequest[] = [];
  const bodyIdleMs = 50;
  const { port } = await serve((request) => void waiting.push(request), 100, bodyIdleMs);
  const caller = call(port);
  caller.socket.write(GET + GET);
  await eventually('both', LONG_MS, () => waiting.length === 2);
  const large = {
    start: (sink: ByteSink) => {
      if (!sink.write(Buffer.alloc(MEBIBYTE))) rest = () => sink.end();
    },
  };
  let rest = (): void => undefined;
  waiting[1]?.respond(200, [], { ...large, resume: () => rest(), cancel() {} });
  // Longer than anybody may leave an answer unread.
  const stalled = performance.now() + 3 * bodyIdleMs;
  await eventually('the time', LONG_MS, () => performance.now() > stalled);
  waiting[0]?.respond(200, [], Buffer.from('one'));
  await caller.answered(2);
  expect(caller.end).toBe('open');
});
