import { it } from 'vitest';
import { playEdits } from './dev-edits.ts';

it('after each random edit, baton dev serves as a fresh start would, or keeps the last good version', () =>
  playEdits(1, 12));
