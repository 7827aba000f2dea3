/** Canaries in simulated clusters, with twenty seeds for each case. */
import { describe, expect, it } from 'vitest';
import { CanaryRun } from './canaries.ts';

describe.each([
  ['healthy', {}, false, 'completed'],
  ['as faulty as its baseline', { 1: 0.02, 2: 0.02 }, false, 'completed'],
  ['healthy, over a failover', {}, true, 'completed'],
  ['failing 20 %', { 2: 0.2 }, false, 'rolled-back'],
  ['failing 20 %, over a failover', { 2: 0.2 }, true, 'rolled-back'],
])('a canary that is %s', (_what, errorRates, killsLeader, state) => {
  it.each(Array.from({ length: 20 }, (_, i) => i + 1))(`ends as ${state} (seed %i)`, async (seed) => {
    const run = new CanaryRun(seed, errorRates);
    await run.run(async () => {
      if (killsLeader) {
        await run.until('some requests', ({ progress }) => (progress?.requests ?? 30) >= seed);
        run.killLeader();
      }
      const { canary, traffic } = await run.ended();
      expect([canary?.state, traffic]).toEqual([state, { [state === 'completed' ? 2 : 1]: 100 }]);
      expect(run.cluster.world.violations).toEqual([]);
    });
  });
});
