/**
 * Clients of the suite: an open loop that is measured from when a request was due, bursts, and what an
 * exchange comes to.
 */
import { createServer, type ServerResponse } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server, Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Chronicle } from '../../../chaos/histories/chronicle.ts';
import { Ledger } from '../../../chaos/verifiers/ledger.ts';
import { Caller, type Call } from '../../../chaos/workloads/caller.ts';
import { ColdBursts } from '../../../chaos/workloads/cold.ts';
import { halfOverHttp2 } from '../../../chaos/workloads/mixed-caller.ts';
import { WarmTraffic } from '../../../chaos/workloads/warm.ts';
import { CLOSED } from '../../../cluster/testbed/caller.ts';

describe('warm traffic', () => {
  const calls: Call[] = [];
  const caller = { call: (call: Call) => void calls.push(call) };
  let nowMs = 0;
  const chronicle = { now: () => nowMs };
  const pass = (ms: number): void => {
    nowMs += ms;
    vi.advanceTimersByTime(ms);
  };

  beforeEach(() => {
    vi.useFakeTimers();
    calls.length = 0;
    nowMs = 500;
  });
  afterEach(() => void vi.useRealTimers());

  const begin = (ratePerSecond: number): WarmTraffic => {
    const traffic = new WarmTraffic({ caller, chronicle, functions: ['a', 'b'], ratePerSecond });
    traffic.start();
    return traffic;
  };

  it('is due at its rate, whatever becomes of earlier requests', () => {
    const traffic = begin(100);
    for (let n = 0; n < 100; n++) pass(10);
    expect(calls).toHaveLength(101);
    expect(calls.slice(0, 3).map(({ dueMs }) => dueMs)).toEqual([500, 510, 520]);
    expect(traffic.open).toBe(101);
  });

  it('goes to each function through one data plane, then through the next', () => {
    begin(100);
    for (let n = 0; n < 4; n++) pass(10);
    expect(calls.slice(0, 4).map((call) => `${call.function} ${call.turn}`)).toEqual([
      'a 0',
      'b 0',
      'a 1',
      'b 1',
    ]);
  });

  it('sends what became due while its own process was held up, and counts the delay', () => {
    const traffic = begin(10);
    pass(6);
    calls[0]?.onEnd(true, 1);
    nowMs += 1_000;
    vi.advanceTimersToNextTimer();
    expect(calls).toHaveLength(11);
    expect(calls.at(-1)?.dueMs).toBe(1_500);
    for (const { onEnd, dueMs } of calls.slice(1)) onEnd(true, nowMs - dueMs);
    expect(traffic.open).toBe(0);
    expect(traffic.latencies.distribution()).toMatchObject({ n: 11, max: nowMs - 600 });
  });

  it('stops', () => {
    const traffic = begin(100);
    pass(10);
    traffic.stop();
    pass(1_000);
    expect(calls).toHaveLength(traffic.sent);
  });
});

it('a burst calls each function as often as it should in one instant', () => {
  const calls: Call[] = [];
  const cold = new ColdBursts({
    caller: { call: (call) => void calls.push(call) },
    chronicle: { now: () => 42 },
    timeoutMs: 1_000,
  });
  cold.burst(['a', 'b', 'c'], 2);
  expect(calls.map((call) => call.function).sort()).toEqual(['a', 'a', 'b', 'b', 'c', 'c']);
  expect(new Set(calls.map(({ dueMs }) => dueMs))).toEqual(new Set([42]));
  expect(cold.open).toBe(6);
});

it('each data plane gets half of its requests over HTTP/2', () => {
  const choices = Array.from({ length: 600 }, halfOverHttp2());
  for (const planes of [1, 2, 3]) {
    const own = choices.filter((_, turn) => turn % planes === 0);
    expect(own.filter(Boolean).length / own.length).toBeCloseTo(0.5, 1);
  }
});

describe.each(['HTTP/1.1', 'HTTP/2'])('a request over %s', (protocol) => {
  const sockets: Socket[] = [];
  const disconnect = (): void => sockets.splice(0).forEach((socket) => socket.end());
  const servers: Server[] = [];
  let caller: Caller | undefined;

  afterEach(async () => {
    caller?.close();
    for (const server of servers.splice(0)) {
      for (const socket of sockets.splice(0)) socket.destroy();
      await new Promise((resolve) => void server.close(resolve));
    }
  });

  async function serve(answer: (response: ServerResponse) => void): Promise<string> {
    const server: Server = protocol === 'HTTP/2' ? createHttp2Server() : createServer();
    server.on('connection', (socket) => sockets.push(socket));
    server.on('request', (_request, response: ServerResponse) => answer(response));
    servers.push(server);
    await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Nobody listens there. */
  async function closed(): Promise<string> {
    const url = await serve(() => undefined);
    const server = servers.pop();
    await new Promise((resolve) => void server?.close(resolve));
    return url;
  }

  const chronicle = new Chronicle();

  function client(ledger: Ledger, ...urls: string[]): Caller {
    const targets = urls.map((url, i) => ({ id: `dp${i + 1}`, url }));
    caller = new Caller({ targets, ledger, chronicle, usesHttp2: () => protocol === 'HTTP/2' });
    return caller;
  }

  const ask = (own: Caller): Promise<void> =>
    new Promise((resolve) => {
      const request = { workload: 'warm', function: 'f', turn: 0, dueMs: 0, timeoutMs: 2_000 };
      own.call({ ...request, onEnd: () => resolve() });
    });

  async function call(...urls: string[]): Promise<{ ledger: Ledger; rerouted: number }> {
    const ledger = new Ledger();
    const own = client(ledger, ...urls);
    await ask(own);
    return { ledger, rerouted: own.rerouted };
  }

  const asFunction = (name: string) => (response: ServerResponse) =>
    void response.end(JSON.stringify({ sandbox: 's', function: name, generation: 1 }));

  it('is served when the function answers its own name', async () => {
    const { ledger } = await call(await serve(asFunction('f')));
    expect(ledger.causes()).toEqual({ served: 1 });
  });

  it.each<[string, (response: ServerResponse) => void, string]>([
    ['another function answers', asFunction('ff'), 'answered by another function'],
    ['the function fails', (response) => void response.writeHead(500).end(), '500 by the function'],
    [
      'the platform refuses',
      (response) => void response.writeHead(503, { 'x-baton-error': 'no-capacity' }).end('{}'),
      '503 no-capacity',
    ],
    ['the connection is lost', disconnect, CLOSED],
  ])('when %s it has failed, and says how', async (_what, answer, cause) => {
    const { ledger } = await call(await serve(answer), await serve(asFunction('f')));
    expect(ledger.causes()).toEqual({ [cause]: 1 });
    expect(ledger.failures).toMatchObject([{ via: 'dp1', cause }]);
  });

  it('goes to the next data plane when the first one refuses the connection', async () => {
    const { ledger, rerouted } = await call(await closed(), await serve(asFunction('f')));
    expect([ledger.causes(), rerouted]).toEqual([{ served: 1 }, 1]);
  });

  const busy = (ms: number): number => {
    const freeMs = chronicle.now() + ms;
    while (chronicle.now() < freeMs);
    return freeMs;
  };

  it('has left when it asks for a new connection', async () => {
    const ledger = new Ledger();
    const own = client(ledger, await serve((response) => void response.destroy()));
    const lost = ask(own);
    await turn();
    const askedMs = chronicle.now();
    busy(5);
    await lost;
    expect(ledger.failures[0]?.leftMs).toBeLessThan(askedMs);
  });

  it('has left when it is written, over a connection that was there', async () => {
    const ledger = new Ledger();
    let answered = 0;
    const url = await serve((response) => (answered++ === 0 ? asFunction('f')(response) : disconnect()));
    const own = client(ledger, url);
    await ask(own);
    const lost = ask(own);
    const freeMs = busy(5);
    await lost;
    expect(ledger.causes()).toEqual({ served: 1, [CLOSED]: 1 });
    expect(ledger.failures[0]?.leftMs).toBeGreaterThanOrEqual(freeMs);
  });

  it('fails when all refuse it', async () => {
    const { ledger } = await call(await closed(), await closed());
    expect(ledger.failures).toMatchObject([{ via: 'dp2', cause: 'ECONNREFUSED' }]);
  });
});
