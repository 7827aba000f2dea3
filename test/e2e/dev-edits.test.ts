import { expect, it } from 'vitest';
import { playEdits } from './dev-edits.ts';

it('after each random edit, baton dev serves as a fresh start would, or keeps the last good version', () =>
  expect(playEdits(1, 12)).resolves.toBeUndefined());
