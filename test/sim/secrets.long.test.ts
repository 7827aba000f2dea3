/** The runs of secrets.test.ts with more seeds. */
import { expect, it } from 'vitest';
import { changeSecretsOverFailovers } from './secrets.ts';

it.each(Array.from({ length: 40 }, (_, i) => 100 + i))('seed %i', async (seed) => {
  expect(await changeSecretsOverFailovers(seed, { isFull: seed % 4 === 0 })).toEqual([]);
});
