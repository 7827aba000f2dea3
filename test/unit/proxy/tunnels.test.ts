/**
 * Requests to change to another protocol, and the tunnels that they become: straight to the sandbox, and
 * through the owner of its revision.
 */
import { createHash } from 'node:crypto';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { liveEntry } from './live-entry.ts';
import { liveParts, livePlane } from './live-plane.ts';

const LONG_MS = 10_000;
const IDLE_MS = 200;
const ASK = 'GET / HTTP/1.1\r\nhost: ant\r\nconnection: upgrade\r\nupgrade: Thing/1\r\n\r\n';
const SWITCH = 'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: thing/1\r\nx: y\r\n\r\n';

/** One end of a connection, and what it has heard. */
class End {
  readonly socket: Socket;
  text = '';
  end: 'open' | 'ended' | 'reset' = 'open';

  constructor(socket: Socket) {
    this.socket = socket;
    ends.push(this);
    socket.on('data', (bytes: Buffer) => (this.text += bytes.toString('latin1')));
    socket.on('end', () => (this.end = 'ended'));
    socket.on('error', () => (this.end = 'reset'));
  }

  async hears(wanted: string): Promise<void> {
    await eventually(`${wanted} in ${this.text}`, LONG_MS, () => this.text.includes(wanted));
  }

  async hearsEnd(): Promise<string> {
    await eventually('the end', LONG_MS, () => this.end !== 'open');
    return this.end;
  }
}

const ends: End[] = [];
let sandboxes: End[] = [];
let server: Server;
let owner: DataPlane;
let other: DataPlane;
let tlsOwner: DataPlane;
let tlsOther: DataPlane;
let direct: DataPlane;
/**
 * The same with the default limits, since a large transfer on a busy machine may pause for longer than
 * IDLE_MS.
 */
let patient: Record<'owner' | 'other' | 'tlsOwner' | 'tlsOther' | 'direct', DataPlane>;

beforeAll(async () => {
  server = createServer({ allowHalfOpen: true }, (socket) => sandboxes.push(new End(socket)));
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  const address = `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { entry, identity } = await liveEntry();
  const behind = entry.add('s', address);
  const planes = async (front = {}): Promise<typeof patient> => {
    const plain = await livePlane(address, undefined, front);
    const secure = await livePlane(behind, undefined, front, identity);
    return {
      owner: plain,
      other: await livePlane(address, `127.0.0.1:${plain.peerPort}`, front),
      direct: await livePlane(behind, undefined, front, identity, true),
      tlsOwner: secure,
      tlsOther: await livePlane(behind, `127.0.0.1:${secure.peerPort}`, front, identity),
    };
  };
  ({ owner, other, tlsOwner, tlsOther, direct } = await planes({
    bodyIdleMs: IDLE_MS,
    idleTimeoutMs: IDLE_MS,
  }));
  patient = await planes();
  return () =>
    Promise.all([
      ...[tlsOwner, tlsOther, direct, ...Object.values(patient)].map((plane) => plane.stop()),
      entry.close(),
    ]);
});

afterEach(() => {
  for (const { socket } of ends.splice(0)) socket.destroy();
  sandboxes = [];
});

afterAll(async () => {
  await Promise.all([other.stop(), owner.stop()]);
  server.close();
});

function call(plane: DataPlane, bytes: string): End {
  const socket = connect({ port: plane.callerPort, host: '127.0.0.1', allowHalfOpen: true });
  socket.write(bytes, 'latin1');
  return new End(socket);
}

/** The sandbox that has the request that came last. */
async function asked(): Promise<End> {
  await eventually('the request', LONG_MS, () => sandboxes.at(-1)?.text.includes('\r\n\r\n'));
  return sandboxes.at(-1) as End;
}

async function tunnel(plane: DataPlane): Promise<{ caller: End; sandbox: End }> {
  const caller = call(plane, ASK);
  const sandbox = await asked();
  sandbox.socket.write(SWITCH);
  await caller.hears('\r\n\r\n');
  caller.text = sandbox.text = '';
  return { caller, sandbox };
}

/** Requests that have a slot. */
async function inFlight(): Promise<number> {
  let sum = 0;
  for (const { callerPort } of [owner, tlsOwner, direct]) {
    const answer = await fetch(`http://127.0.0.1:${callerPort}/metrics`);
    sum += Number(/^baton_data_plane_in_flight (\d+)/m.exec(await answer.text())?.[1]);
  }
  return sum;
}

describe.each([
  ['straight', () => owner, () => patient.owner],
  ['through the owner', () => other, () => patient.other],
  ['over TLS, through the owner and a worker’s entry', () => tlsOther, () => patient.tlsOther],
  ['on a socket that the worker has handed over', () => direct, () => patient.direct],
])('%s, a tunnel', (_way, plane, patientPlane) => {
  it('begins with what came right behind the heads', async () => {
    const caller = call(plane(), `${ASK}from the caller`);
    const sandbox = await asked();
    expect(sandbox.text).toMatch(
      /^GET \/ HTTP\/1\.1\r\n.*\r\nupgrade: Thing\/1\r\nconnection: upgrade\r\n\r\n$/s,
    );
    sandbox.socket.write(`${SWITCH}from the sandbox`);
    await sandbox.hears('\r\n\r\nfrom the caller');
    await caller.hears('\r\n\r\nfrom the sandbox');
    expect(caller.text).toMatch(/^HTTP\/1\.1 101 Switching Protocols\r\nx: y\r\n/);
    expect(caller.text).toMatch(/\r\nupgrade: Thing\/1\r\nconnection: upgrade\r\n\r\n/);
  });

  it('ends one side at a time, whoever begins', async () => {
    for (const first of ['caller', 'sandbox'] as const) {
      const both = await tunnel(plane());
      const second = first === 'caller' ? 'sandbox' : 'caller';
      both[first].socket.end('last words');
      await both[second].hears('last words');
      expect(await both[second].hearsEnd()).toBe('ended');
      both[second].socket.write('an answer');
      await both[first].hears('an answer');
      both[second].socket.end();
      expect(await both[first].hearsEnd()).toBe('ended');
    }
  });

  it('breaks when one side does, and is in flight until then', async () => {
    for (const first of ['caller', 'sandbox'] as const) {
      const both = await tunnel(plane());
      expect(await inFlight()).toBe(1);
      both[first].socket.resetAndDestroy();
      expect(await both[first === 'caller' ? 'sandbox' : 'caller'].hearsEnd()).toBe('reset');
      await eventually('the end of the request', LONG_MS, async () => (await inFlight()) === 0);
    }
  });

  it('may say nothing for longer than a caller may rest otherwise', async () => {
    const { caller, sandbox } = await tunnel(plane());
    const end = performance.now() + 4 * IDLE_MS;
    await eventually('the time', LONG_MS, () => performance.now() > end);
    caller.socket.write('still');
    await sandbox.hears('still');
    sandbox.socket.write('here');
    await caller.hears('here');
    expect([caller.end, sandbox.end]).toEqual(['open', 'open']);
  });

  it('is not waited for when the sandbox has ended and the caller says nothing more', async () => {
    const { caller, sandbox } = await tunnel(plane());
    sandbox.socket.end();
    expect(await caller.hearsEnd()).toBe('ended');
    await eventually('the end of the request', LONG_MS, async () => (await inFlight()) === 0);
    expect(await sandbox.hearsEnd()).toBe('reset');
  });

  it('waits for whoever reads slowly, and loses nothing', async () => {
    const { caller, sandbox } = await tunnel(patientPlane());
    const bytes = Buffer.alloc(8 << 20);
    for (let at = 0; at < bytes.length; at += 4) bytes.writeUInt32LE(Math.imul(at, 2_654_435_761) >>> 0, at);
    const digest = createHash('sha256').update(bytes).digest('hex');
    await Promise.all(
      [
        [caller, sandbox],
        [sandbox, caller],
      ].map(async ([from, to]) => {
        from?.socket.end(bytes);
        const heard = createHash('sha256');
        to?.socket.removeAllListeners('data').pause();
        // By default the end of the iteration would destroy the socket, with the bytes that it has not sent
        // yet.
        for await (const piece of to?.socket.iterator({ destroyOnReturn: false }) ?? [])
          heard.update(piece as Buffer);
        expect(heard.digest('hex')).toBe(digest);
      }),
    );
  });
});

describe('a data plane that stops', () => {
  const GOING_AWAY = '\x88\x02\x03\xe9';
  const LONG = `\x82\x7e\x01\x00${'\x88'.repeat(256)}\x82\x7f\0\0\0\0\0\x01\0\0${'x'.repeat(65_536)}`;

  async function webSocket(plane: DataPlane, frames: string): Promise<{ caller: End; sandbox: End }> {
    sandboxes = [];
    const caller = call(plane, ASK.replace('Thing/1', 'WebSocket'));
    const sandbox = await asked();
    sandbox.socket.write(`${SWITCH.replace('thing/1', 'websocket')}${frames}`, 'latin1');
    await caller.hears(`\r\n\r\n${frames}`);
    caller.text = '';
    return { caller, sandbox };
  }

  it.each(['its own callers', 'the callers of another'])(
    'closes the WebSockets of %s with 1001, between two frames',
    async (whose) => {
      const address = `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
      const { plane: stopping } = await liveParts([{ name: 'ant', sandbox: address, concurrency: 0 }], {
        drainGraceMs: 50,
      });
      const plane =
        whose === 'its own callers' ? stopping : await livePlane(address, `127.0.0.1:${stopping.peerPort}`);
      const idle = await webSocket(plane, `\x89\0${LONG}`);
      const busy = await webSocket(plane, '\x81\x04ha');
      const closing = await webSocket(plane, '\x88\0');
      idle.caller.socket.once('data', () => busy.sandbox.socket.write('lf\x81\x04late', 'latin1'));
      await stopping.stop();
      const callers = [idle.caller, busy.caller, closing.caller];
      await Promise.all(callers.map((caller) => caller.hearsEnd()));
      expect(callers.map(({ text }) => text)).toEqual([GOING_AWAY, `lf${GOING_AWAY}`, '']);
      for (const { socket } of callers) socket.destroy();
      await plane.stop();
    },
  );
});

describe('another protocol', () => {
  it.each([
    ['is passed on if it can be', 'upgrade: WebSocket', 'WebSocket'],
    ['is the first of several', 'upgrade: a/1, b', 'a/1'],
    ['is never HTTP', 'upgrade: h2c', undefined],
    ['is never HTTP, in a list', 'upgrade: H2C, HTTP/2.0, TLS/1.2, websocket', 'websocket'],
    ['is never HTTP, in a second header', 'upgrade: h2c\r\nupgrade: websocket', 'websocket'],
    ['is no nonsense', 'upgrade: a b', undefined],
    ['is none when Connection does not name it', 'upgrade: websocket\r\nx: y', undefined, 'connection: x'],
    ['is none beside a body', 'upgrade: websocket\r\ncontent-length: 1', undefined],
    ['is none beside chunks', 'upgrade: websocket\r\ntransfer-encoding: chunked', undefined],
  ])('%s', async (_title, headers, wanted, connection = 'connection: upgrade') => {
    call(owner, `POST / HTTP/1.1\r\nhost: ant\r\n${connection}\r\n${headers}\r\n\r\n`);
    const { text } = await asked();
    expect(/^upgrade: (.*)\r$/m.exec(text)?.[1]).toBe(wanted);
    expect(/^connection: (.*)\r$/m.exec(text)?.[1]).toBe(wanted === undefined ? undefined : 'upgrade');
  });

  it('is none in HTTP/1.0', async () => {
    call(owner, ASK.replace('HTTP/1.1', 'HTTP/1.0'));
    expect((await asked()).text).not.toMatch(/^(?:upgrade|connection):/m);
  });

  it.each([
    [
      'refused is an answer like any other, and the connection goes on',
      'HTTP/1.1 426 No\r\ncontent-length: 2\r\n\r\nno',
      /^HTTP\/1\.1 426 .*\r\n\r\nno/s,
    ],
    [
      'than asked for is a bad answer',
      SWITCH.replace('thing/1', 'h2c'),
      /^HTTP\/1\.1 502 .*switched to a protocol other than Thing\/1/s,
    ],
    [
      'without its name is a bad answer',
      SWITCH.replace('upgrade: thing/1\r\n', ''),
      /^HTTP\/1\.1 502 .*switched to a protocol other/s,
    ],
  ])('%s', async (_title, answer, told) => {
    const caller = call(owner, `${ASK}GET /next HTTP/1.1\r\nhost: ant\r\n\r\n`);
    (await asked()).socket.write(answer);
    await eventually('the next request', LONG_MS, () =>
      sandboxes.some(({ text }) => text.includes('GET /next ')),
    );
    expect(caller.text).toMatch(told);
  });
});
