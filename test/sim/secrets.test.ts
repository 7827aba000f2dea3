/**
 * Secrets in simulated clusters: changes, staged changes and rotations under load, while leaders are killed.
 */
import { expect, it } from 'vitest';
import { changeSecretsOverFailovers } from './secrets.ts';

it.each([1, 2, 3])(
  'seed %i: no request fails or gets a replaced value, and each change counts once',
  async (seed) => {
    expect(await changeSecretsOverFailovers(seed)).toEqual([]);
  },
);

it('replaces sandboxes one at a time where no worker has room for another', async () => {
  expect(await changeSecretsOverFailovers(4, { isFull: true })).toEqual([]);
});
