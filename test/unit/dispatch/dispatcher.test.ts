import { beforeEach, describe, expect, it } from 'vitest';
import { assert } from '../../../src/lib/assert.ts';
import { DISPATCHER_DEFAULTS } from '../../../src/core/dispatch/options.ts';
import { revisionId, sandboxId } from '../../../src/lib/ids.ts';
import { Bench, endpoint, owner } from './fixtures.ts';

const REVISION = revisionId(7);

let bench: Bench;
beforeEach(() => {
  bench = new Bench();
});

describe('queue and slots', () => {
  it('queues while no endpoint is ready, says so, and dispatches in order when one comes', () => {
    bench.put();
    bench.submit('a');
    bench.submit('b');
    expect(bench.said()).toEqual(['demand 7', 'demand 7']);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    expect(bench.said()).toEqual(['a→s-1', 'b→s-1']);
  });

  it('sends a request to a free slot at once, without demand', () => {
    bench.put();
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    bench.submit('a');
    expect(bench.said()).toEqual(['a→s-1']);
  });

  it('never exceeds a concurrency limit, and gives a slot that comes free to the head of the queue', () => {
    bench.put({ concurrency: 1 });
    bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    const a = bench.submit('a');
    bench.submit('b');
    bench.submit('c');
    expect(bench.said()).toEqual(['a→s-1', 'demand 7', 'demand 7']);
    bench.dispatcher.done(a, 0);
    expect(bench.said()).toEqual(['b→s-1']);
  });

  it('refuses what is beyond the bound of the queue', () => {
    bench.put();
    for (const name of ['a', 'b', 'c', 'd']) bench.submit(name);
    bench.take();
    bench.submit('e');
    expect(bench.said()).toEqual(['e rejected queue-full']);
  });

  it('rejects at the deadline with one wake for all, and not before', () => {
    bench.put();
    bench.submit('late', { deadlineMs: 500 });
    bench.submit('early', { deadlineMs: 100 });
    bench.take();
    const wake = bench.dispatcher.nextWakeMs() ?? 0;
    expect(wake).toBeGreaterThanOrEqual(100);
    expect(wake).toBeLessThan(110);
    bench.dispatcher.sweep(99);
    expect(bench.said()).toEqual([]);
    bench.dispatcher.sweep(wake);
    expect(bench.said()).toEqual(['early rejected no-capacity']);
    bench.dispatcher.sweep(510);
    expect(bench.said()).toEqual(['late rejected no-capacity']);
    expect(bench.dispatcher.nextWakeMs()).toBeUndefined();
  });

  it('forgets a caller that leaves the queue, and keeps the slot of one that leaves later until its exchange ends', () => {
    bench.put({ concurrency: 1 });
    bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
    const a = bench.submit('a');
    const b = bench.submit('b');
    const c = bench.submit('c');
    bench.take();
    expect(bench.dispatcher.cancel(a, 0)).toBe(true);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    expect(bench.said()).toEqual(['b→s-1']);
    expect(bench.dispatcher.cancel(b, 0)).toBe(false);
    expect(bench.said()).toEqual([]);
    bench.dispatcher.done(b, 0);
    expect(bench.said()).toEqual(['c→s-1']);
    bench.dispatcher.done(c, 0);
    expect(bench.dispatcher.totals()).toEqual({ inFlight: 0, queued: 0 });
  });

  it('says demand again when the queue begins again', () => {
    bench.put();
    const a = bench.submit('a');
    bench.take();
    bench.dispatcher.cancel(a, 0);
    bench.submit('b');
    expect(bench.said()).toEqual(['demand 7']);
  });

  it('says demand for each request of a short queue, and for one in eight of a long one', () => {
    const long = new Bench(1_000);
    long.put();
    const demandsFor = (requests: number): number => {
      for (let n = 0; n < requests; n++) long.submit(`${n}`);
      return long.said().length;
    };
    expect(demandsFor(8)).toBe(8);
    expect(demandsFor(992)).toBeLessThan(50);
  });
});

describe('endpoints', () => {
  it('sends requests of a revision to that revision’s endpoints only', () => {
    bench.put();
    bench.put({ uid: 8 });
    bench.dispatcher.putEndpoint(endpoint('s-7'), 0);
    const a = bench.submit('a');
    bench.submit('b', { revision: 8 });
    expect(bench.said()).toEqual(['a→s-7', 'demand 8']);
    bench.dispatcher.putEndpoint(endpoint('s-8', { revision: 8 }), 0);
    expect(bench.said()).toEqual(['b→s-8']);
    bench.dispatcher.withdrawEndpoint(sandboxId('s-7'), 0);
    expect(bench.dispatcher.withdrawing(0)).toEqual([{ sandbox: 's-7', inFlight: 1, heldBy: 'request' }]);
    bench.dispatcher.done(a, 0);
    expect(bench.said()).toEqual(['drained s-7', 'forget unix:/run/s-7.sock']);
    expect(bench.dispatcher.withdrawing(0)).toEqual([]);
  });

  it('uses an endpoint that was published before its revision', () => {
    bench.dispatcher.putEndpoint(endpoint('s-1', { owner: owner('dp-2') }), 0);
    bench.dispatcher.putEndpoint(endpoint('s-2'), 0);
    bench.put({ concurrency: 1 });
    bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
    bench.submit('a');
    expect(bench.said()).toEqual(['a→s-2']);
  });

  it('does not believe that a sandbox has become another revision’s', () => {
    bench.put();
    bench.put({ uid: 8 });
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    bench.dispatcher.putEndpoint(endpoint('s-1', { revision: 8 }), 0);
    bench.submit('a', { revision: 8 });
    expect(bench.said()).toEqual(['demand 8']);
  });

  it('lets go of a withdrawn endpoint with nothing in flight at once', () => {
    bench.put();
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    bench.dispatcher.withdrawEndpoint(sandboxId('s-1'), 0);
    expect(bench.said()).toEqual(['drained s-1', 'forget unix:/run/s-1.sock']);
    bench.submit('a');
    expect(bench.said()).toEqual(['demand 7']);
    expect(bench.dispatcher.withdrawing(0)).toEqual([]);
  });

  it('answers for an endpoint that it never had', () => {
    bench.dispatcher.withdrawEndpoint(sandboxId('ghost'), 0);
    expect(bench.said()).toEqual(['drained ghost']);
    expect(bench.dispatcher.withdrawing(0)).toEqual([]);
  });

  it('takes an endpoint out that refuses, puts the request back at the front, and tries the endpoint again later', () => {
    bench.put({ concurrency: 1 });
    bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    const a = bench.submit('a');
    bench.submit('b');
    bench.take();
    bench.dispatcher.refused(a, 0);
    expect(bench.dispatcher.health.refused()).toEqual(['s-1']);
    expect(bench.said()).toEqual(['demand 7']);
    bench.dispatcher.putEndpoint(endpoint('s-2'), 0);
    expect(bench.said()).toEqual(['a→s-2']);
    bench.dispatcher.sweep(bench.dispatcher.nextWakeMs() ?? 0);
    expect(bench.said()).toEqual(['b→s-1']);
    expect(bench.dispatcher.health.refused()).toEqual([]);
  });

  it.each(['two-choices', 'least-loaded', 'round-robin', 'random'] as const)(
    'sends each of two retries to another endpoint, however busy that is: %s',
    (balancing) => {
      bench.put({ balancing });
      for (const name of ['s-1', 's-2', 's-3']) bench.dispatcher.putEndpoint(endpoint(name), 0);
      for (let i = 0; i < 20; i++) {
        const ticket = bench.submit('a');
        bench.dispatcher.requeue(ticket, 0);
        bench.dispatcher.requeue(ticket, 0);
        expect(bench.said().sort()).toEqual(['a→s-1', 'a→s-2', 'a→s-3']);
      }
    },
  );

  it('sends a retry to the same endpoint if there is no other', () => {
    bench.put();
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    bench.dispatcher.requeue(bench.submit('a'), 0);
    expect(bench.said()).toEqual(['a→s-1', 'a→s-1']);
  });

  it('does not blame an endpoint for timeouts while it waits for a slow upload', () => {
    const { dispatcher } = bench;
    bench.put();
    dispatcher.putEndpoint(endpoint('s-1'), 0);
    const [blocked, left, answered, late] = [
      bench.submit('a'),
      bench.submit('b'),
      bench.submit('c'),
      bench.submit('d'),
    ];
    assert(blocked.endpoint !== undefined, 'it is dispatched');
    expect(dispatcher.health.timedOut(blocked, 0)).toBe(true);
    for (const upload of [left, left, answered, late]) dispatcher.slowBody(upload, 1);
    dispatcher.health.endCheck(blocked.endpoint, 'silent', 2);
    expect([dispatcher.health.refused(), dispatcher.health.timedOut(blocked, 2)]).toEqual([[], false]);
    dispatcher.done(left, 3);
    dispatcher.answered(answered, 'framed', 3);
    expect(dispatcher.health.timedOut(blocked, 3)).toBe(false);
    expect(dispatcher.health.timedOut(late, 4), 'the last upload itself times out').toBe(true);
  });

  it('prefers others to an endpoint that is silent, until that answers or a long pause is over', () => {
    bench.put();
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    const [a, b] = [bench.submit('a'), bench.submit('b')];
    bench.take();
    const failCheck = (nowMs: number): void => {
      assert(a.endpoint !== undefined && bench.dispatcher.health.timedOut(a, nowMs), 'it is checked');
      bench.dispatcher.health.endCheck(a.endpoint, 'silent', nowMs);
    };
    failCheck(0);
    // Its worker has confirmed it, which says nothing about its handler.
    bench.dispatcher.putEndpoint(endpoint('s-1'), 1);
    expect(bench.dispatcher.health.refused(), 'so that the leader replaces it').toEqual(['s-1']);
    bench.submit('c');
    expect(bench.said()).toEqual(['demand 7']);
    bench.dispatcher.putEndpoint(endpoint('s-2'), 1);
    expect(bench.said()).toEqual(['c→s-2']);

    bench.dispatcher.answered(b, 'framed', 1);
    expect(bench.dispatcher.health.refused()).toEqual([]);
    failCheck(10);
    expect(bench.dispatcher.nextWakeMs()).toBe(10 + DISPATCHER_DEFAULTS.refusedRetryMaxMs);
    bench.dispatcher.sweep(10 + DISPATCHER_DEFAULTS.refusedRetryMaxMs);
    expect(bench.dispatcher.health.refused()).toEqual([]);
  });

  it('leaves a quarantined endpoint alone for good', () => {
    bench.put({ concurrency: 1 });
    bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    const a = bench.submit('a');
    bench.submit('b');
    bench.take();
    bench.dispatcher.quarantine(a, 0);
    bench.dispatcher.done(a, 0);
    bench.dispatcher.sweep(60_000);
    expect(bench.said()).toEqual(['b rejected no-capacity']);
    expect(bench.dispatcher.health.quarantined()).toEqual(['s-1']);
  });

  it('leaves a quarantined endpoint alone also when it is withdrawn and published once more', () => {
    // By two leaders in a row: the second one takes it from a report of its worker.
    for (const order of ['quarantined first', 'withdrawn first']) {
      bench = new Bench();
      bench.put({ concurrency: 2 });
      bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
      bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
      const a = bench.submit('a');
      if (order === 'quarantined first') bench.dispatcher.quarantine(a, 0);
      bench.dispatcher.withdrawEndpoint(sandboxId('s-1'), 0);
      if (order === 'withdrawn first') bench.dispatcher.quarantine(a, 0);
      bench.dispatcher.putEndpoint(endpoint('s-1'), 1);
      bench.take();
      bench.submit('b');
      expect(bench.said(), order).toEqual(['demand 7']);
      expect(bench.dispatcher.health.quarantined()).toEqual([sandboxId('s-1')]);
      bench.dispatcher.sweep(60_000);
      expect(bench.said(), order).toEqual(['b rejected no-capacity']);
    }
  });

  it('balances by two choices far better than at random, and round-robin exactly', () => {
    for (const balancing of ['two-choices', 'round-robin', 'least-loaded'] as const) {
      const b = new Bench();
      b.put({ balancing });
      for (let i = 0; i < 10; i++) b.dispatcher.putEndpoint(endpoint(`s-${i}`), 0);
      const counts = new Map<string, number>();
      for (let i = 0; i < 200; i++) {
        b.submit(`r${i}`);
        for (const said of b.said()) {
          const to = said.split('→')[1] ?? '';
          counts.set(to, (counts.get(to) ?? 0) + 1);
        }
      }
      const spread = Math.max(...counts.values()) - Math.min(...counts.values());
      expect(counts.size).toBe(10);
      expect(spread).toBeLessThanOrEqual(balancing === 'two-choices' ? 5 : 0);
    }
  });
});

describe('owners of revisions with a concurrency limit', () => {
  beforeEach(() => {
    bench.put({ concurrency: 2 });
  });

  it('queues until an owner is named, then dispatches or hands over the queue', () => {
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    bench.submit('a');
    bench.submit('b');
    expect(bench.said()).toEqual(['demand 7', 'demand 7']);
    bench.dispatcher.setOwner(REVISION, owner('dp-2'), 0);
    expect(bench.said()).toEqual(['a→dp-2', 'b→dp-2']);
    bench.submit('c');
    expect(bench.said()).toEqual(['c→dp-2']);
    expect(bench.dispatcher.loads(0, true)).toEqual([]);
    bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
    bench.submit('d');
    expect(bench.said()).toEqual(['d→s-1']);
    expect(bench.dispatcher.owned()).toEqual([7]);
  });

  it('does not take itself for its own earlier incarnation', () => {
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    bench.dispatcher.setOwner(REVISION, owner('dp-1', { ms: 1, nonce: 9 }), 0);
    bench.submit('a');
    expect(bench.said()).toEqual(['demand 7']);
    expect(bench.dispatcher.owned()).toEqual([]);
  });

  it('never forwards a request twice', () => {
    bench.dispatcher.setOwner(REVISION, owner('dp-2'), 0);
    bench.submit('a', { viaPeer: true });
    expect(bench.said()).toEqual(['a rejected not-owner']);
    bench.submit('b', { viaPeer: true, ahead: true });
    expect(bench.said()).toEqual(['demand 7']);
    bench.dispatcher.setOwner(REVISION, owner('dp-3'), 0);
    expect(bench.said()).toEqual(['b rejected not-owner']);
  });

  it('tries the owner again after a refusal, and goes to a new owner as soon as one is named', () => {
    bench.dispatcher.setOwner(REVISION, owner('dp-2'), 0);
    const a = bench.submit('a');
    bench.take();
    bench.dispatcher.requeue(a, 0);
    expect(bench.said()).toEqual(['a→dp-2']);
    bench.dispatcher.setOwner(REVISION, undefined, 100);
    bench.dispatcher.requeue(a, 200);
    bench.take();
    bench.dispatcher.setOwner(REVISION, owner('dp-3'), 201);
    expect(bench.said()).toEqual(['a→dp-3']);
  });
});

describe('what the leader hears', () => {
  it('sends the queue of a deleted revision to choose again, and lets what runs finish', () => {
    bench.put({ concurrency: 1 });
    bench.dispatcher.setOwner(REVISION, owner('dp-1'), 0);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    const a = bench.submit('a');
    bench.submit('b');
    bench.take();
    bench.dispatcher.deleteRevision(REVISION, 0);
    expect(bench.said()).toEqual(['b rejected rerouted']);
    bench.dispatcher.done(a, 0);
    bench.submit('c');
    expect(bench.said()).toEqual(['c rejected rerouted']);
  });

  it('sends the queue of a revision without traffic to choose again, but for what peers have chosen', () => {
    bench.put();
    bench.submit('a');
    bench.submit('b', { viaPeer: true });
    bench.take();
    bench.dispatcher.reroute(REVISION, 0);
    expect(bench.said()).toEqual(['a rejected rerouted']);
    bench.submit('c');
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    expect(bench.said(), 'it can still be called by itself').toEqual(['b→s-1', 'c→s-1']);
  });

  it('reports means whose sum over time is exact, and shows rare calls at once', () => {
    bench.put();
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    // A request of 5 ms in every 250 ms: a mean of 0.02.
    const reported: number[] = [];
    for (let tick = 0; tick < 1_000; tick++) {
      bench.nowMs = tick * 250;
      const ticket = bench.submit('x');
      bench.dispatcher.done(ticket, bench.nowMs + 5);
      reported.push(bench.dispatcher.loads(bench.nowMs + 250, true)[0]?.inFlight ?? 0);
    }
    expect(reported[0]).toBe(1);
    const sum = reported.reduce((a, b) => a + b, 0);
    expect(sum).toBeGreaterThanOrEqual(20);
    // Never quiet for longer than five seconds, which costs at most one in twenty ticks.
    expect(sum).toBeLessThanOrEqual(50);
  });

  it('reports a request in each interval that it stays open, although the first report rounded it up', () => {
    bench.put();
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    bench.nowMs = 240;
    bench.submit('a');
    const reported = [250, 500, 750].map((nowMs) => bench.dispatcher.loads(nowMs, true)[0]?.inFlight);
    expect(reported).toEqual([1, 1, 1]);
  });

  it('says the same load again between two intervals, and drops a function that has none', () => {
    bench.put();
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    const a = bench.submit('a');
    expect(bench.dispatcher.loads(250, true)).toEqual([{ revision: 7, inFlight: 1, queued: 0 }]);
    bench.dispatcher.done(a, 251);
    expect(bench.dispatcher.loads(260, false)).toEqual([{ revision: 7, inFlight: 1, queued: 0 }]);
    bench.dispatcher.loads(500, true);
    expect(bench.dispatcher.loads(750, true)).toEqual([]);
  });

  it('counts retries against a tenth of the traffic, once the reserve of ten is spent', () => {
    bench.put();
    for (let i = 0; i < 10; i++) expect(bench.dispatcher.mayRetry(REVISION)).toBe(true);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    let retries = 0;
    for (let i = 0; i < 1_000; i++) {
      bench.dispatcher.done(bench.submit('x'), 0);
      if (bench.dispatcher.mayRetry(REVISION)) retries++;
    }
    expect(retries).toBeGreaterThan(90);
    expect(retries).toBeLessThanOrEqual(101);
  });

  it('gives a revision no new reserve of retries for having been idle', () => {
    bench.put();
    const retries = () =>
      Array.from({ length: 20 }, () => bench.dispatcher.mayRetry(REVISION)).filter(Boolean);
    bench.dispatcher.putEndpoint(endpoint('s-1'), 0);
    expect(retries()).toHaveLength(10);
    bench.dispatcher.withdrawEndpoint(sandboxId('s-1'), 0);
    for (const nowMs of [250, 500, 750]) bench.dispatcher.loads(nowMs, true);
    bench.dispatcher.putEndpoint(endpoint('s-2'), 1_000);
    expect(retries()).toHaveLength(0);
  });
});
