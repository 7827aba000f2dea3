/**
 * A data plane that is stopped: who still waits when its time is almost over gets an answer, and not a broken
 * connection.
 */
import { expect, it } from 'vitest';
import { DATA_PLANE_DEFAULTS } from '../../../src/data-plane/config.ts';
import { SimFront } from '../../sim/sim-http.ts';
import { ant, Plane } from './plane-fixture.ts';

/** Its callers never leave. */
class Besieged extends SimFront {
  override close(): Promise<void> {
    return new Promise(() => undefined);
  }
}

it('tells those who wait for a sandbox that there is none, just before it breaks off', async () => {
  const plane = await Plane.open(new Besieged());
  plane.call();
  void plane.stop();
  await plane.pass(DATA_PLANE_DEFAULTS.drainGraceMs - 300);
  expect(plane.answers, 'it waits as long as it can').toEqual([]);
  await plane.pass(100);
  const noCapacity = { status: 503, reason: 'no-capacity' };
  expect(plane.answers).toMatchObject([noCapacity]);
  plane.call();
  await plane.quiet();
  expect(plane.answers, 'nobody else waits').toMatchObject([noCapacity, noCapacity]);
});

it('lets its lease lapse while it owns a revision that other data planes have long been unable to reach', async () => {
  const plane = await Plane.open(new Besieged());
  const reportsDuring = async (seconds: number): Promise<number> => {
    const before = plane.reports.length;
    for (let i = 0; i < seconds; i++) {
      plane.beacon();
      await plane.pass(1_000);
    }
    return plane.reports.length - before;
  };
  plane.publish([ant(9, 1)]);
  void plane.stop();
  await reportsDuring(16);
  expect(await reportsDuring(2), 'it owns nothing').toBeGreaterThan(0);
  plane.appoint(9);
  expect(await reportsDuring(1)).toBeLessThanOrEqual(1);
  expect(await reportsDuring(2)).toBe(0);
});
