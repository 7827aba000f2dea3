import { expect, it } from 'vitest';
import { countedFailures } from '../../../chaos/hosts/failures-before-verdict.ts';

/** One request a second, through three data planes in turn. `F` fails. */
const requestsOf = (results: string) =>
  results.split('').map((result, n) => ({
    via: `dp${n % 3}`,
    sentMs: n * 1_000,
    endedMs: n * 1_000 + 2,
    hasFailed: result === 'F',
  }));

it.each([
  ['an unlucky series of choices does not count', 'F.FF.FF.FF.FF...F', 2, 4],
  ['a late verdict counts', 'FFF...FFFFFFFFF', 2, 12],
  ['a series that is too long for chance counts', `${'F'.repeat(33)}.`, 2, 13],
  ['all count without a success', 'F'.repeat(12), 2, 12],
  ['all count for a single sandbox', 'FFFFFFFF.F', 1, 9],
])('%s', (_title, results, sandboxes, counted) => {
  expect(countedFailures(requestsOf(results), sandboxes)).toBe(counted);
});
