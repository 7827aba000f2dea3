/** Workers and data planes report terms that a replaced log does not show. */
import { expect, test } from 'vitest';
import { Duet } from './duet.ts';

function afterReports(terms: readonly number[]): { role: string; term: number } {
  const duet = new Duet();
  duet.elect();
  for (const term of terms) duet.raft.skipTerm(term, duet.nowMs);
  return duet.raft.status();
}

test('a leader steps down into the highest of the terms that are reported in one turn', () => {
  expect(afterReports([5, 9, 7])).toMatchObject({ role: 'follower', term: 9 });
});

test('a wrong report does not use up the range of terms', () => {
  expect(afterReports([Number.MAX_SAFE_INTEGER]).term).toBeLessThan(2_000_000);
});
