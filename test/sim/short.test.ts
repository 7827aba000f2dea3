/** The simulation of `npm test`. sim.test.ts runs more seeds, and lists the promises. */
import { expect, it } from 'vitest';
import { simulate } from './run.ts';

it('a simulated cluster keeps its promises when its leader is killed, and a seed determines its trace', async () => {
  const [first, again, other] = [await simulate(7), await simulate(7), await simulate(8)];
  for (const { violations, leaderCrashes } of [first, other]) {
    expect(violations).toEqual([]);
    expect(leaderCrashes).toBeGreaterThan(0);
  }
  expect(again.traceHash).toBe(first.traceHash);
  expect(first.traceHash).toMatch(/^[0-9a-f]{64}$/);
  expect(again.story).toEqual(first.story);
  expect(other.traceHash).not.toBe(first.traceHash);
});
