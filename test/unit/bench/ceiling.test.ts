/** How the highest sustained rate of placements is found and judged. */
import { expect, it } from 'vitest';
import { ceilingOf, searchRates, type CeilingRow } from '../../../bench/ceiling/measure.ts';

/** A cluster that sustains up to `limit`. */
function upTo(limit: number, busyPct: CeilingRow['busyPct']): (rate: number) => Promise<CeilingRow> {
  return async (rate) => ({
    rate,
    achieved: rate,
    sustained: rate <= limit,
    latencyMs: { n: rate, p50: 1, p99: 1, max: 1 },
    sentLateP99Ms: 1,
    leaderCpuUsPerStart: 140,
    leaderCpuUsPerStop: 100,
    busyPct,
  });
}

const busyLeader = { leader: 90, bus: 20, driver: 30 };

it.each([1_000, 4_000, 7_000])('finds a limit of %i to a tenth', async (limit) => {
  const { rate } = ceilingOf(await searchRates(upTo(limit, busyLeader), 2_500, 10_000));
  expect(rate).toBeLessThanOrEqual(limit);
  expect(rate * 1.1).toBeGreaterThanOrEqual(limit);
});

it('ends when the functions are used up, and when no rate is sustained', async () => {
  const rows = await searchRates(upTo(Infinity, busyLeader), 2_500, 10_000);
  expect(ceilingOf(rows)).toMatchObject({ rate: 10_000, limit: 'none' });
  expect(ceilingOf(await searchRates(upTo(0, busyLeader), 2_500, 10_000))).toMatchObject({
    rate: 0,
  });
});

it('names the busier core as the limit', async () => {
  const judged = async (busyPct: CeilingRow['busyPct']): Promise<object> =>
    ceilingOf(await searchRates(upTo(4_000, busyPct), 2_500, 10_000));
  expect(await judged(busyLeader)).toMatchObject({ limit: 'leader' });
  expect(await judged({ leader: 60, bus: 40, driver: 55 })).toMatchObject({
    limit: 'driver-and-bus',
  });
});
