import { it } from 'vitest';
import { playEdits } from './dev-edits.ts';

it.each([2, 3, 4])('baton dev follows the random edits of seed %i', (seed) => playEdits(seed, 60), 600_000);
