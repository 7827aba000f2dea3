import { expect, it } from 'vitest';
import { playEdits } from './dev-edits.ts';

it.each([2, 3, 4])(
  'baton dev follows the random edits of seed %i',
  (seed) => expect(playEdits(seed, 60)).resolves.toBeUndefined(),
  600_000,
);
