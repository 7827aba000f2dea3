/** The verdict on a canary, for single cases and for many random steps. */
import { expect, it } from 'vitest';
import { compareDeclined, compare, type Comparison } from '../../../src/core/metrics/comparison.ts';
import { prng } from '../../../src/lib/prng.ts';

it.each([
  ['too-few', [29, 29], [0, 1_000]],
  ['too-few', [0, 1_000], [0, 29]],
  ['worse', [6, 30], [0, 270]],
  ['worse', [300, 10_000], [1_000, 90_000]],
  ['unclear', [1, 30], [0, 270]],
  ['unclear', [3, 100], [0, 900]],
  ['acceptable', [0, 30], [0, 270]],
  ['acceptable', [5, 30], [270, 270]],
  // Certain, but negligible.
  ['acceptable', [500, 100_000], [0, 900_000]],
] as const)('%s: errors and requests %j against %j', (expected, own, other) => {
  const outcomes = ([errors, requests]: readonly [number, number]) => ({ errors, requests });
  expect(compare(outcomes(own), outcomes(other))).toBe(expected);
});

/**
 * Judges after every ten requests, as the leader does after each report.
 * @returns how many of 500 steps end with a rollback
 */
function rollbacks(share: number, rates: readonly [number, number], leastRequests: number): number {
  const random = prng(`${share} ${rates.join()}`);
  const step = (): Comparison => {
    const [own, other] = [
      { requests: 0, errors: 0 },
      { requests: 0, errors: 0 },
    ];
    for (let sent = 1; ; sent++) {
      const side = random.float() < share ? own : other;
      side.requests++;
      if (random.float() < rates[side === own ? 0 : 1]) side.errors++;
      const verdict = sent % 10 === 0 ? compare(own, other) : 'unclear';
      if (verdict === 'worse' || (verdict === 'acceptable' && sent >= leastRequests)) return verdict;
    }
  };
  return Array.from({ length: 500 }, step).filter((verdict) => verdict === 'worse').length;
}

it.each([0.1, 0.5])(
  'with a share of %d, equal error rates pass, and a fifth of errors does not, also in the shortest step',
  (share) => {
    for (const rate of [0.01, 0.05, 0.3])
      expect(rollbacks(share, [rate, rate], 1_000)).toBeLessThanOrEqual(1);
    expect(rollbacks(share, [0.2, 0], 0)).toBeGreaterThanOrEqual(495);
  },
);

it.each([
  ['as many 4xx as the baseline', [0, 400], [0, 400], 'acceptable'],
  ['a few more', [0, 80], [0, 0], 'acceptable'],
  ['4xx in place of 5xx', [0, 500], [500, 0], 'acceptable'],
  ['many more', [0, 300], [0, 100], 'worse'],
] as const)('a canary with %s', (_name, own, others, expected) => {
  const of = ([errors, declined]: readonly [number, number]) => ({ requests: 1_000, errors, declined });
  expect(compareDeclined(of(own), of(others))).toBe(expected);
});
