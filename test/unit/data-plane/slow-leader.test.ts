import { describe, expect, it } from 'vitest';
import { SimFront } from '../../sim/sim-http.ts';
import { routed } from '../dispatch/fixtures.ts';
import { Plane } from './plane-fixture.ts';

describe('a data plane whose leader replies slowly', () => {
  it('becomes ready although every reply is overdue', async () => {
    const plane = await Plane.open(new SimFront(), 3_000);
    await plane.pass(2_900);
    expect(plane.isReady).toBe(false);
    await plane.pass(500);
    expect(plane.isReady).toBe(true);
  });

  it('repeats a request after a second, since the reply may be lost', async () => {
    const plane = await Plane.open(new SimFront(), 60_000);
    await plane.pass(500);
    const before = plane.pulls;
    await plane.pass(1_000);
    expect(plane.pulls).toBeGreaterThan(before);
  });

  it('does not repeat a request twice when it finally times out', async () => {
    const plane = await Plane.open(new SimFront(), 60_000);
    await plane.pass(10_000);
    const before = plane.pulls;
    await plane.pass(9_000);
    // One each 1.8 s: the timeout, and the longest pause.
    expect(plane.pulls - before).toBe(5);
  });

  it.each([
    { snapshot: 'on time', delayMs: 100, follows: false },
    { snapshot: 'late', delayMs: 1_500, follows: true },
  ])(
    'follows new routes with one endpoint of four only after a late snapshot: $snapshot',
    async ({ delayMs, follows }) => {
      const plane = await Plane.open(new SimFront(), delayMs);
      // Beacons keep arriving, so the data plane sees no silence.
      for (let ms = 0; ms <= delayMs; ms += 100) {
        await plane.pass(100);
        plane.beacon();
      }
      for (const name of ['old-1', 'old-2', 'old-3', 'old-4']) plane.start(7, name);
      await plane.quiet();
      plane.change(routed({ name: 'ant', revisions: [7, 8], generation: 2 }));
      plane.start(8, 'new');
      await plane.quiet();
      plane.call();
      await plane.quiet();
      expect(plane.sandboxes.sent).toEqual([expect.stringContaining(follows ? 'new' : 'old')]);
    },
  );
});
