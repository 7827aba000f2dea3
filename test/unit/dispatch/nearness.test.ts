import { describe, expect, it } from 'vitest';
import { Dispatcher } from '../../../src/core/dispatch/dispatcher.ts';
import { DISPATCHER_DEFAULTS } from '../../../src/core/dispatch/options.ts';
import { NO_INCARNATION } from '../../../src/core/model/fence.ts';
import type { RoutingSpec } from '../../../src/core/model/function.ts';
import { dataPlaneId, revisionId, sandboxId, workerId } from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';

const REVISION = revisionId(1);
const ZONES = { own: 'east', beside: 'east', far: 'west' };
const REQUESTS = 300;

/** @param arrivals when the sandbox of each host arrived */
function dispatcherWith(
  loadBalancing: RoutingSpec['loadBalancing'],
  arrivals: Readonly<Record<string, number>>,
): Dispatcher<number> {
  const self = { dataPlane: dataPlaneId('d1'), incarnation: NO_INCARNATION };
  const dispatcher = new Dispatcher<number>({
    ...DISPATCHER_DEFAULTS,
    random: prng('near'),
    self,
    hostId: 'own',
  });
  dispatcher.putRevision(REVISION, { concurrency: 0, loadBalancing } as RoutingSpec, 0);
  for (const [host, atMs] of Object.entries(arrivals)) {
    const place = { sandbox: sandboxId(host), worker: workerId(host), address: `tcp:${host}:1` };
    dispatcher.putEndpoint({ revision: REVISION, owner: undefined, ...place }, atMs);
  }
  dispatcher.distances.learn(
    Object.entries(ZONES).map(([host, zone]) => ({ kind: 'worker', id: host, address: '', host, zone })),
  );
  return dispatcher;
}

/** Returns the number of requests that each host got, sent one at a time. */
function shares(
  loadBalancing: RoutingSpec['loadBalancing'],
  arrivals: Readonly<Record<string, number>>,
  failing = '',
): Record<string, number> {
  const dispatcher = dispatcherWith(loadBalancing, arrivals);
  const counts: Record<string, number> = {};
  for (let n = 0; n < REQUESTS; n++) {
    const nowMs = 100_000 + n;
    const ticket = dispatcher.submit(
      REVISION,
      n,
      { deadlineMs: nowMs + 1, viaPeer: false, peerIsAhead: false },
      nowMs,
    );
    const host = ticket.endpoint?.endpoint.worker ?? '';
    counts[host] = (counts[host] ?? 0) + 1;
    dispatcher.health.record(ticket, host === failing ? 'failed' : 'succeeded', nowMs, nowMs);
    dispatcher.done(ticket, nowMs);
  }
  return counts;
}

describe.each(['two-choices', 'least-loaded'] as const)('among idle sandboxes, %s', (policy) => {
  it('prefers the own host, and then the zone', () => {
    expect(shares(policy, { own: 0, beside: 0, far: 0 })).toEqual({ own: REQUESTS });
    expect(shares(policy, { beside: 0, far: 0 })).toEqual({ beside: REQUESTS });
  });

  it('NX1: does not prefer one that fails, so it is found to be an outlier', () => {
    expect(shares(policy, { own: 0, beside: 0, far: 0 }, 'own')['own']).toBeLessThan(20);
  });

  it('NX2: sends a late one requests until it has worked', () => {
    expect(shares(policy, { own: 0, far: 60_000 })['far']).toBe(8);
  });
});

it('does not prefer a near sandbox whose throttle leaves it no slot', () => {
  const dispatcher = dispatcherWith('least-loaded', { own: 0, beside: 0, far: 0 });
  const submit = (n: number) =>
    dispatcher.submit(REVISION, n, { deadlineMs: 1_000, viaPeer: false, peerIsAhead: false }, 0).endpoint;
  const own = submit(0);
  expect(own?.endpoint.worker).toBe('own');
  if (own !== undefined) dispatcher.health.throttle(own, true, 0);
  expect([1, 2, 3, 4].map((n) => submit(n)?.endpoint.worker)).toEqual(['beside', 'far', 'beside', 'far']);
});

it('round robin ignores distances', () => {
  expect(shares('round-robin', { own: 0, far: 0 })).toEqual({ own: REQUESTS / 2, far: REQUESTS / 2 });
});
