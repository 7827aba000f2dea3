/** The effects of requests in one simulated run; sim.long.test.ts runs many seeds. */
import { expect, it } from 'vitest';
import { drawOptions } from './options.ts';
import { simulate } from './run.ts';

it('requests take effect as their callers were told, with refusals and open outcomes', async () => {
  const { violations, effects } = await simulate(12, drawOptions(12, 'effects'));
  expect(violations).toEqual([]);
  expect(effects?.['open']).toBeGreaterThan(0);
  expect(effects?.['refused']).toBeGreaterThan(0);
});
