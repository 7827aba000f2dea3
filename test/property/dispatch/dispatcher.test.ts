/**
 * Random histories of deployments, endpoints, requests, refusals, aborts and time against a reference that
 * keeps plain lists. What must hold after every step: DI1 to DI5 of revision-dispatch.ts, RT1 and RT2 of
 * routes.ts, and each request ends exactly once.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { revisionId } from '../../../src/lib/ids.ts';
import { Bench, owner } from '../../unit/dispatch/fixtures.ts';
import { step, UIDS } from './steps.ts';
import { World } from './world.ts';

describe('any history', () => {
  it('keeps slots, order, routes and every request', async () => {
    const seen = { dispatched: 0, rerouted: 0, keptServing: 0 };
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 80, size: 'max' }), (steps) => {
        const world = new World();
        world.apply({ kind: 'deploy', uid: 7, concurrency: 1, percent: 100 });
        world.apply({ kind: 'owner', uid: 7, back: 0, who: 'self' });
        world.apply({ kind: 'deploy', uid: 8, concurrency: 0, percent: 100 });
        for (const one of steps) world.apply(one);
        seen.dispatched += world.dispatched;
        seen.rerouted += world.rerouted;
        seen.keptServing += world.functions.keptServing;
        // Liveness: once every revision has an endpoint, its function follows its newest routes.
        for (const uid of UIDS)
          for (const back of [0, 1, 2, 3]) world.apply({ kind: 'put', uid, back, sandbox: 0, own: true });
        expect(world.functions.routes.unfollowed()).toEqual([]);
        // Once exchanges end and time passes, nothing is left.
        for (const uid of UIDS)
          for (const back of [0, 1, 2, 3]) world.apply({ kind: 'owner', uid, back, who: 'self' });
        while (world.forwarded.size > 0) world.apply({ kind: 'hop-done', pick: 0 });
        while (world.running.size > 0) world.apply({ kind: 'finish', pick: 0 });
        world.apply({ kind: 'time', ms: 1_000 });
        while (world.running.size > 0) world.apply({ kind: 'finish', pick: 0 });
        expect(world.queued.size).toBe(0);
        expect(world.bench.dispatcher.totals()).toEqual({ inFlight: 0, queued: 0 });
      }),
      { seed: 20_240, numRuns: 400 },
    );
    expect(seen.dispatched).toBeGreaterThan(1_000);
    expect(seen.rerouted).toBeGreaterThan(250);
    expect(seen.keptServing).toBeGreaterThan(150);
  });

  it('does not take a quarantined endpoint back after a withdrawal (seed 60)', () => {
    const world = new World();
    world.apply({ kind: 'deploy', uid: 7, concurrency: 1, percent: 100 });
    world.apply({ kind: 'owner', uid: 7, back: 0, who: 'self' });
    world.apply({ kind: 'put', uid: 7, back: 0, sandbox: 0, own: true });
    world.apply({ kind: 'submit', uid: 7, which: 0, waitMs: 1 });
    world.apply({ kind: 'quarantine', pick: 0 });
    world.apply({ kind: 'withdraw', uid: 7, back: 0, sandbox: 0 });
    world.apply({ kind: 'put', uid: 7, back: 0, sandbox: 0, own: true });
    world.apply({ kind: 'submit', uid: 7, which: 0, waitMs: 1 });
    expect([...world.queued.keys()]).toEqual(['r1']);
  });

  it('takes back a whole queue from an owner that has gone, in order', async () => {
    await fc.assert(
      fc.property(fc.shuffledSubarray([0, 1, 2, 3], { minLength: 4, maxLength: 4 }), (order) => {
        const bench = new Bench();
        bench.put({ concurrency: 1 });
        bench.dispatcher.setOwner(revisionId(7), owner('dp-2'), 0);
        const tickets = [0, 1, 2, 3].map((n) => bench.submit(`r${n}`));
        bench.take();
        bench.dispatcher.setOwner(revisionId(7), undefined, 0);
        for (const at of order) {
          const ticket = tickets[at];
          if (ticket !== undefined) bench.dispatcher.requeue(ticket, 0);
        }
        bench.take();
        bench.dispatcher.setOwner(revisionId(7), owner('dp-3'), 1);
        expect(bench.said()).toEqual(['r0→dp-3', 'r1→dp-3', 'r2→dp-3', 'r3→dp-3']);
      }),
      { seed: 7, numRuns: 24 },
    );
  });
});
