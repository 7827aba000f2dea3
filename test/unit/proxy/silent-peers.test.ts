/**
 * Verdicts over real sockets. The test moves the watch's clock, so the speed of the machine decides nothing.
 */
import { once } from 'node:events';
import { createServer as createHttpServer, type ServerResponse } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { PEER_TICK_MS } from '../../../src/core/dispatch/peer.ts';
import { Peers } from '../../../src/core/dispatch/peers.ts';
import type { ConnectionCheck } from '../../../src/core/model/messages/condition.ts';
import { PeerWatch } from '../../../src/data-plane/peers/peer-watch.ts';
import { UPTIME_HEADER, writeUptime } from '../../../src/lib/uptime.ts';
import { HostNames } from '../../../src/os/host-names.ts';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';
import { listenForProbes } from '../../../src/sandbox/process/probe-listener.ts';
import { EMPTY_BEACON } from '../../fixtures/beacons.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';
import { liveEntry } from './live-entry.ts';
import { livePlane } from './live-plane.ts';
import { RecordedPost } from './recorded-post.ts';

const HOST = '127.0.0.1';
const LONG_MS = 15_000;
const { entry, identity } = await liveEntry();
afterAll(() => entry.close());

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, HOST), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** While it is frozen, it accepts connections and passes nothing on. */
async function hostBefore(target: number, endsTls = false) {
  const sockets: Socket[] = [];
  let isFrozen = false;
  const freeze = (isOn: boolean): void => {
    isFrozen = isOn;
    for (const socket of sockets) socket[isOn ? 'pause' : 'resume']();
  };
  const relay = (from: Socket, to: Socket): void => {
    sockets.push(from.on('data', (bytes) => to.write(bytes)).on('error', () => to.destroy()));
  };
  const server = createServer((plain) => {
    const near = endsTls ? new TLSSocket(plain, { isServer: true, secureContext: identity.context }) : plain;
    const far = connect(target, HOST);
    relay(near, far);
    relay(far, near);
    freeze(isFrozen);
  });
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  /** Its open connections go silent, and new ones work. @returns the repair */
  const strand = (): (() => void) => {
    const stranded = sockets.splice(0).map((socket) => socket.pause());
    onTestFinished(() => stranded.forEach((socket) => socket.destroy()));
    return () => stranded.forEach((socket) => socket.resume());
  };
  return { freeze, strand, port: await listen(server) };
}

/** Responds to `/`, begins a response to `/stream`, and holds all other requests. */
async function sandboxServer(isGrpc: boolean) {
  const requests: string[] = [];
  const state = { uptime: '', held: [] as ServerResponse[] };
  const server: Server = isGrpc ? createHttp2Server() : createHttpServer();
  server.on('request', ({ url }: { url: string }, response: ServerResponse) => {
    requests.push(url);
    if (url === '/stream') response.write('first');
    else if (url === '/' || url === '/ping') response.writeHead(200, { [UPTIME_HEADER]: state.uptime }).end();
    else state.held.push(response);
  });
  return { requests, state, port: await listen(server) };
}

async function watched(kind: ConnectionCheck['kind'], isGrpc: boolean, hasTls = kind === 'worker') {
  const sandbox = await sandboxServer(isGrpc);
  entry.add('s', `tcp:${HOST}:${sandbox.port}`);
  const isWorker = kind === 'worker';
  const { port, freeze, strand } = await hostBefore(
    isWorker ? entry.port : sandbox.port,
    hasTls && !isWorker,
  );
  const peer = { kind, id: 'x1', address: hasTls ? `tls:${HOST}:${port}` : `tcp:peer.test:${port}` };
  const network = { hasName: true };
  const names = new HostNames();
  names.find = () => {
    if (network.hasName) return Promise.resolve([{ address: HOST, family: 4 }]);
    return Promise.reject(Object.assign(new Error('no such name'), { syscall: 'getaddrinfo' }));
  };
  const upstream = new SocketUpstream(hasTls ? { identity } : { names });
  onTestFinished(() => upstream.close());
  const clock = new ManualClock();
  const peers = new Peers();
  const watch = new PeerWatch({
    clock,
    upstream,
    peers,
    logger: quiet,
    self: 'dp1',
    onVerdict: () => undefined,
    onFault: () => undefined,
  });
  /** @returns the events of the exchange, as they happen */
  const post = (target: string): string[] => {
    const events: string[] = [];
    const address = isWorker ? `${peer.address}/s` : peer.address;
    const request = { target, isGrpc, address };
    new RecordedPost({ clock, peers: watch }, request, events).sendTo(peer);
    return events;
  };
  const pass = (ms: number): void => {
    for (let n = 0; n < ms / PEER_TICK_MS; n++) clock.advance(PEER_TICK_MS);
  };
  const leaderAgrees = (): void => watch.onBeacon({ ...EMPTY_BEACON, silent: { rows: [peer] } });
  return {
    requests: sandbox.requests,
    post,
    pass,
    freeze,
    leaderAgrees,
    strand,
    watch,
    sandbox,
    network,
    state: () => peers.use(peer, clock.now()),
    verdict: () => peers.verdictOn(peer),
  };
}

const ended = (events: string[]) => eventually('the end', LONG_MS, () => events.includes('done') && events);

it('names a lost owner with TLS, whose socket closes within the reset', async () => {
  const { post, pass, freeze, requests, leaderAgrees } = await watched('peer', false, true);
  const held = post('/held');
  await eventually('the request', LONG_MS, () => requests.includes('/held'));
  freeze(true);
  pass(3_500);
  leaderAgrees();
  expect(await ended(held)).toEqual(['unreachable', 'the host of data plane x1 was lost', 'done']);
});

describe.each([
  ['a worker with TLS', 'worker', false, 'worker x1'],
  ['a worker with TLS and gRPC', 'worker', true, 'worker x1'],
  ['an owner without TLS', 'peer', false, 'data plane x1'],
] as const)('%s that freezes', (_title, kind, isGrpc, name) => {
  it('keeps its requests and streams until it is unreachable and the leader agrees', async () => {
    const { post, pass, freeze, requests, verdict, leaderAgrees } = await watched(kind, isGrpc);
    const held = post('/held');
    await eventually('the request', LONG_MS, () => requests.includes('/held'));
    const stream = post('/stream');
    await eventually('the stream', LONG_MS, () => stream.includes('data'));
    freeze(true);
    pass(500);
    expect(verdict()).toBe('suspect');
    leaderAgrees();
    pass(3_000);
    expect([verdict(), held, stream]).toEqual(['unreachable', [], ['200', 'data']]);
    leaderAgrees();
    expect(await ended(held)).toEqual(['unreachable', `the host of ${name} was lost`, 'done']);
    expect((await ended(stream)).map(decodeURIComponent)).toContain(`the host of ${name} was lost`);
  });

  it('ends its requests and streams after 20 s, although the leader does not agree', async () => {
    const { post, pass, freeze, requests } = await watched(kind, isGrpc);
    const held = post('/held');
    const stream = post('/stream');
    await eventually('both', LONG_MS, () => requests.includes('/held') && stream.includes('data'));
    freeze(true);
    pass(19_900);
    expect([held, stream]).toEqual([[], ['200', 'data']]);
    pass(400);
    expect(await ended(held)).toContain('unreachable');
    await ended(stream);
  });

  it('gets no POST on an idle connection, and serves again after it thaws', async () => {
    const { post, pass, freeze, requests, verdict } = await watched(kind, isGrpc);
    await ended(post('/'));
    freeze(true);
    pass(1_000);
    const late = post('/late');
    pass(300);
    expect(late).toEqual(['recalled', `the host of ${name} is suspect`, 'done']);
    freeze(false);
    await eventually('its answer', LONG_MS, () => verdict() === 'sound');
    expect(await ended(post('/'))).toContain('200');
    expect(requests).not.toContain('/late');
  });
});

async function withHeldPost(kind: ConnectionCheck['kind']) {
  const peer = await watched(kind, false);
  const held = peer.post('/held');
  await eventually('the request', LONG_MS, () => peer.requests.includes('/held'));
  return { held, ...peer };
}

it('replaces a silent connection to a worker, whose requests complete when the network recovers', async () => {
  const { held, post, pass, strand, verdict, sandbox, state } = await withHeldPost('worker');
  expect(state().incarnation).toBeDefined();
  const repair = strand();
  sandbox.state.held[0]?.end('late');
  pass(1_200);
  expect(verdict()).toBe('suspect');
  await eventually('an answer', LONG_MS, () => verdict() === 'sound');
  expect([await ended(post('/')), held]).toEqual([['200', 'end', 'done'], []]);
  repair();
  expect(await ended(held)).toEqual(['200', 'data', 'end', 'done']);
});

it('ends the requests on a connection that stays silent, although a new one works', async () => {
  const { held, post, strand, watch, state } = await withHeldPost('worker');
  strand();
  watch.upstream.reconnect?.(state().target, 50);
  expect(await ended(post('/'))).toContain('200');
  expect(await ended(held)).toEqual(['lost', 'the connection to the worker was lost', 'done']);
});

it('sends about 100 probes a second to a large fleet that it cannot reach', async () => {
  const { watch, pass } = await watched('peer', false);
  let probes = 0;
  watch.upstream.probe = () => {
    probes++;
  };
  const worker = (n: number): ConnectionCheck => ({ kind: 'worker', id: `w${n}`, address: `tls:${HOST}:1` });
  watch.onBeacon({ ...EMPTY_BEACON, checks: { rows: Array.from({ length: 1_000 }, (_, n) => worker(n)) } });
  pass(4_000);
  probes = 0;
  pass(10_000);
  expect(probes).toBe(1_000);
});

it('ends the requests that are older than a restarted peer, and only those, without a leader', async () => {
  const { held, post, pass, sandbox, state } = await withHeldPost('peer');
  pass(400);
  await eventually('an answer', LONG_MS, () => !state().isProbed);
  const later = post('/stream');
  await eventually('the stream', LONG_MS, () => later.includes('data'));
  sandbox.state.uptime = writeUptime(2, 210);
  pass(200);
  expect(await ended(held)).toEqual(['unreachable', 'the host of data plane x1 has restarted', 'done']);
  expect(later).toEqual(['200', 'data']);
});

it('leaves the verdict on a peer whose name cannot be looked up to the leader', async () => {
  const { held, pass, network, state, watch, leaderAgrees, verdict } = await withHeldPost('peer');
  network.hasName = false;
  watch.upstream.forget(state().target.address);
  pass(200);
  await eventually('the lookup', LONG_MS, () => state().isUnknown);
  pass(25_000);
  expect([held, watch.suspicions()]).toMatchObject([[], [{ id: 'x1', isUnreachable: false }]]);
  leaderAgrees();
  expect([verdict(), (await ended(held))[0]]).toEqual(['unreachable', 'unreachable']);
});

it("finds a peer unreachable after the leader's suspicionMs", async () => {
  const { pass, freeze, watch, verdict } = await withHeldPost('peer');
  watch.onBeacon({ suspicionMs: 8_000 });
  freeze(true);
  pass(8_000);
  expect(verdict()).toBe('suspect');
  pass(200);
  expect(verdict()).toBe('unreachable');
});

it('takes a refused connection for the answer of a worker without TLS', async () => {
  const server = createServer();
  const address = `tcp:${HOST}:${await listen(server)}`;
  await once(server.close(), 'close');
  const result = new Promise((resolve) =>
    new SocketUpstream().probe({ kind: 'worker', id: 'w1', address }, resolve),
  );
  expect(await result).toEqual({ evidence: 'answer' });
});

it('answers the probe of another data plane without its token', async () => {
  const plane = await livePlane('unix:/nowhere');
  onTestFinished(() => plane.stop());
  const upstream = new SocketUpstream();
  onTestFinished(() => upstream.close());
  const peer = { kind: 'peer', id: 'dp2', address: `tcp:${HOST}:${plane.peerPort}` } as const;
  expect(await new Promise((resolve) => upstream.probe(peer, resolve))).toHaveProperty('uptime.ms');
});

it('without TLS, a worker answers a probe itself: an accepted connection is no answer', async () => {
  const accepted: Socket[] = [];
  const frozen = await listen(createServer({ pauseOnConnect: true }, (socket) => accepted.push(socket)));
  // No other test gets this port while it is taken on the first address.
  const running = listenForProbes({ host: '::1', port: frozen }, 'running');
  onTestFinished(() => void running.terminate());
  await expect.poll(() => once(connect(frozen, '::1').resume(), 'end'), { timeout: LONG_MS }).toEqual([]);
  const upstream = new SocketUpstream({});
  onTestFinished(() => upstream.close());
  const answers: string[] = [];
  const probe = (id: string, host: string): void =>
    upstream.probe({ id, kind: 'worker', address: `tcp:${host}:${frozen}` }, ({ evidence, uptime }) => {
      if (evidence === 'answer') answers.push(uptime === undefined ? `for ${id}` : id);
    });
  probe('frozen', HOST);
  await expect.poll(() => accepted.length, { timeout: LONG_MS }).toBe(1);
  probe('running', '[::1]');
  await expect.poll(() => answers, { timeout: LONG_MS }).toEqual(['running']);
  // Its uptime does not count for another worker of its host.
  probe('neighbour', '[::1]');
  await expect.poll(() => answers, { timeout: LONG_MS }).toEqual(['running', 'for neighbour']);
  for (const socket of accepted) socket.destroy();
});
