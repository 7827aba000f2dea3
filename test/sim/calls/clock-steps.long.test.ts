import { expect, it } from 'vitest';
import { runClockSteps } from './clock-steps.ts';

it.each(Array.from({ length: 100 }, (_, i) => 100 + i))(
  'one host’s wrong clock expires nothing, starts nothing early and delays nothing (seed %i)',
  async (seed) => {
    await expect(runClockSteps(seed)).resolves.toBeUndefined();
  },
);

it.each(Array.from({ length: 20 }, (_, i) => i))(
  'two hosts outvote the clock of a single replica (seed %i)',
  async (seed) => {
    await expect(runClockSteps(seed, 1)).resolves.toBeUndefined();
  },
);
