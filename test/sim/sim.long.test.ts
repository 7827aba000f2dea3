/** All fifty seeds, and the simulator's own checks: it notices a lying disk, and shrinks a failure. */
import { describe, expect, it } from 'vitest';
import { assertPromisesKept } from './assert-promises.ts';
import { drawOptions } from './options.ts';
import { simulate } from './run.ts';
import { shrink, tellSchedule } from './shrink.ts';

describe('simulated clusters', () => {
  it('keep their promises in 50 seeded runs with killed leaders', { timeout: 300_000 }, async () => {
    await assertPromisesKept(50);
  });

  it('keep them in 50 runs with blocked replicas and keep-alives', { timeout: 300_000 }, async () => {
    await assertPromisesKept(50, 'blocked');
  });

  it('keep them in 20 runs with faults of whole hosts', { timeout: 600_000 }, async () => {
    await assertPromisesKept(20, 'hosts');
  });

  it('keep them in 50 runs with faults aimed at requests', { timeout: 600_000 }, async () => {
    await assertPromisesKept(50, 'effects');
  });

  it('notice a disk that calls a write durable before it is', { timeout: 120_000 }, async () => {
    const found: string[] = [];
    for (let seed = 1; seed <= 60 && found.length === 0; seed++)
      found.push(...(await simulate(seed, { ...drawOptions(seed), lyingDisks: true })).violations);
    expect(found).not.toEqual([]);
  });

  it(
    'are shrunk, when one breaks a promise, to faults that still break it',
    { timeout: 120_000 },
    async () => {
      for (let seed = 1; ; seed++) {
        const options = { ...drawOptions(seed), lyingDisks: true };
        const { violations } = await simulate(seed, options);
        if (violations.length === 0 || options.schedule.length < 4) continue;
        const small = await shrink(options, 60, () => undefined);
        expect(options.schedule).toEqual(expect.arrayContaining([...small.schedule]));
        expect(small.schedule.length).toBeLessThan(options.schedule.length);
        expect(tellSchedule(small)).toHaveLength(small.schedule.length);
        const again = await simulate(seed, small);
        expect(again.violations.filter((text) => !text.includes('vacuous'))).not.toEqual([]);
        return;
      }
    },
  );
});
