/** The rules of a verdict, and their effect on sessions. test/sim/silent-hosts.test.ts has whole clusters. */
import { describe, expect, it } from 'vitest';
import { Dispatcher } from '../../../src/core/dispatch/dispatcher.ts';
import { DISPATCHER_DEFAULTS } from '../../../src/core/dispatch/options.ts';
import { FORGOTTEN_MS, Peer, PEER_TICK_MS, type Verdict } from '../../../src/core/dispatch/peer.ts';
import { Peers } from '../../../src/core/dispatch/peers.ts';
import { prng } from '../../../src/lib/prng.ts';
import { endpoint, routed, SELF } from './fixtures.ts';

const PLAIN = endpoint('s-1', { address: 'tcp:a:20000' });
const LISTENER = { kind: 'worker', id: PLAIN.worker, address: 'tcp:a:29999' } as const;

/** @returns how long the peer had to be silent */
function silenceUntil(peer: Peer, verdict: Verdict, nowMs = 0): number {
  let ms = 0;
  for (; peer.verdict !== verdict && ms < FORGOTTEN_MS; ms += PEER_TICK_MS)
    if (peer.tick(nowMs, 3_000, true)) peer.probed();
  return ms;
}

describe('a silent peer', () => {
  it('is suspect after half a second, unreachable 3 s after the probe, and sound after one response', () => {
    const peer = new Peer(LISTENER, 0);
    expect([silenceUntil(peer, 'suspect'), silenceUntil(peer, 'unreachable')]).toEqual([500, 2_700]);
    peer.heard(3_300);
    expect(peer.verdict).toBe('sound');
  });

  it('is probed later if only old requests are open', () => {
    expect(silenceUntil(new Peer(LISTENER, 0), 'suspect', 60_000)).toBe(1_300);
  });

  it('gets two of its shortest round trips more', () => {
    const peer = new Peer(LISTENER, 0);
    peer.heard(200, 0);
    peer.heard(900, 0);
    expect(silenceUntil(peer, 'suspect')).toBe(900);
  });

  it('is not suspect while nothing waits for it, and unreachable after the given time', () => {
    const peer = new Peer(LISTENER, 0);
    peer.probed();
    while (peer.verdict === 'sound') peer.tick(0, 8_000, false);
    expect([peer.verdict, peer.silentMs, peer.fault]).toEqual(['unreachable', 8_000, 'no response']);
  });

  it('is not blamed for a pause of the data plane', () => {
    const peer = new Peer(LISTENER, 0);
    peer.probed();
    peer.tick(60_000, 3_000, true);
    expect(peer.verdict).toBe('sound');
  });
});

it('probes a worker without TLS only at a listener on the same host that has lately passed a check', () => {
  const peers = new Peers();
  expect(peers.targetOf(PLAIN)).toBeUndefined();
  peers.checked(LISTENER, 0);
  const elsewhere = ['tcp:b:20000', 'unix:/s'].map((address) => ({ ...PLAIN, address }));
  expect([PLAIN, ...elsewhere].map((one) => peers.targetOf(one))).toEqual([LISTENER, undefined, undefined]);
  for (const rounds of [1, 2]) peers.sweep(rounds * FORGOTTEN_MS, new Set());
  expect(peers.targetOf(PLAIN)).toBeUndefined();
});

it('lets a request wait 3 s longer for a suspect worker, but not beyond the deadline of its caller', () => {
  const dispatcher = new Dispatcher<string>({ ...DISPATCHER_DEFAULTS, random: prng(1), self: SELF });
  for (const { id, routing } of routed().revisions) dispatcher.putRevision(id, routing, 0);
  dispatcher.peers.checked(LISTENER, 0);
  silenceUntil(dispatcher.peers.use(LISTENER, 0), 'suspect');
  dispatcher.putEndpoint(PLAIN, 0);
  const options = { deadlineMs: 200, viaPeer: false, peerIsAhead: false };
  const deadlineWith = (callerDeadlineMs: number): number =>
    dispatcher.submit(PLAIN.revision, '', { callerDeadlineMs, ...options }, 0).deadlineMs;
  expect([Infinity, 700].map(deadlineWith)).toEqual([3_200, 700]);
});

it('keeps a session waiting for a suspect worker, and moves it from an unreachable one', () => {
  const dispatcher = new Dispatcher<string>({ ...DISPATCHER_DEFAULTS, random: prng(1), self: SELF });
  for (const { id, routing } of routed({ affinityHeader: 'x-room' }).revisions)
    dispatcher.putRevision(id, routing, 0);
  const submit = (affinity?: string) =>
    dispatcher.submit(
      PLAIN.revision,
      '',
      { deadlineMs: 30_000, viaPeer: false, peerIsAhead: false, affinity },
      0,
    );
  const judge = (verdict: Verdict): void => {
    silenceUntil(dispatcher.peers.use(LISTENER, 0), verdict);
    dispatcher.onVerdict(LISTENER, 0);
  };
  dispatcher.peers.checked(LISTENER, 0);
  dispatcher.putEndpoint(PLAIN, 0);
  const token = submit().endpoint?.token;
  dispatcher.putEndpoint(endpoint('s-2', { address: 'tcp:b:20000' }), 0);
  judge('suspect');
  const session = submit(token);
  expect([session.state, submit().endpoint?.endpoint.sandbox]).toEqual(['queued', 's-2']);
  judge('unreachable');
  expect(session.endpoint?.endpoint.sandbox).toBe('s-2');
});
