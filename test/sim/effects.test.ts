/** The effects of requests in one simulated run; sim.long.test.ts runs many seeds. */
import { expect, it } from 'vitest';
import { drawOptions } from './options.ts';
import { simulate } from './run.ts';

it('requests take effect as their callers were told, although faults leave some outcomes open', async () => {
  const { violations, effects } = await simulate(8, drawOptions(8, 'effects'));
  expect(violations).toEqual([]);
  expect(effects?.['open']).toBeGreaterThan(0);
});
