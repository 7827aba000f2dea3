import { expect, it } from 'vitest';
import { isFailing } from '../../../src/core/model/messages/request-counts.ts';

it.each([
  [250, 1, 0, false],
  [100, 5, 0, false],
  [100, 6, 0, true],
  [1, 1, 0, true],
  [100, 0, 50, false],
  [100, 0, 51, true],
  [4, 0, 4, false],
  [0, 0, 0, false],
])('of %i requests, %i errors and %i abandoned ones: failing is %s', (requests, errors, abandoned, is) => {
  expect(isFailing({ requests, errors, abandoned })).toBe(is);
});
