import { expect, it } from 'vitest';
import { runClockSteps } from './clock-steps.ts';

it.each([1, 2])(
  'one host’s wrong clock expires nothing, starts nothing early and delays nothing (seed %i)',
  async (seed) => {
    await expect(runClockSteps(seed)).resolves.toBeUndefined();
  },
);

it('two hosts outvote the clock of a single replica', async () => {
  await expect(runClockSteps(2, 1)).resolves.toBeUndefined();
});
