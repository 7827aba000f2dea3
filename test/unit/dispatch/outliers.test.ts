/**
 * Which sandboxes count as outliers. test/sim/sick-sandboxes.test.ts has the whole path from the ejection to
 * the replacement.
 */
import { expect, it } from 'vitest';
import { Outcomes } from '../../../src/core/dispatch/outliers.ts';
import { limits } from '../../../src/lib/limits.ts';
import { prng } from '../../../src/lib/prng.ts';

const STEP_MS = 10;

type Options = { requests?: number; outcome?: 'failed' | 'unavailable' | 'abandoned'; seed?: number };
type Found = { eject?: number; replace?: number };

/**
 * Sends requests round robin, also to ejected sandboxes. Each fails with its probability at that time.
 * @returns for each sandbox, when it first got each verdict
 */
function verdicts(
  count: number,
  rateOf: (at: number, nowMs: number) => number,
  { requests = 4_000, outcome = 'failed', seed = 1 }: Options = {},
) {
  const random = prng(seed);
  const all = Array.from({ length: count }, () => new Outcomes());
  const found = all.map((): Found => ({}));
  for (let n = 0; n < requests; n++) {
    const [at, nowMs] = [n % count, n * STEP_MS];
    const [own = new Outcomes(), times = {}] = [all[at], found[at]];
    if (random.below(1_000) >= 1_000 * rateOf(at, nowMs)) {
      own.succeeded(nowMs);
      continue;
    }
    const siblings = all.filter((_, other) => other !== at);
    const verdict = own.failed(outcome, siblings, nowMs);
    if (verdict !== 'keep') times[verdict] ??= nowMs;
  }
  return found;
}

const ejected = (found: Found[]) => found.flatMap(({ eject }, at) => (eject === undefined ? [] : [at]));

it('a sandbox that only fails is ejected after five failures, and replaced if it has not recovered in time', () => {
  const [sick, ...others] = verdicts(4, (at, nowMs) => (at === 0 && nowMs >= 2_000 ? 1 : 0));
  const eject = 2_000 + 4 * 4 * STEP_MS;
  expect(sick).toEqual({ eject, replace: eject + limits.outlierRecoveryMs });
  expect(others).toEqual([{}, {}, {}]);
});

it.each([
  ['one that fails half of its requests', [0.5, 0, 0, 0], [0]],
  ['one that fails beside a background of errors', [1, 0.1, 0.1, 0.1], [0]],
  ['two of four', [1, 0, 1, 0], [0, 2]],
  ['three of four', [1, 1, 1, 0], [0, 1, 2]],
  ['one of two', [1, 0], [0]],
])('finds %s', (_title, rates, sick) => {
  expect(ejected(verdicts(rates.length, (at, nowMs) => (nowMs < 2_000 ? 0 : (rates[at] ?? 0))))).toEqual(
    sick,
  );
});

it.each([0.01, 0.1, 0.5, 0.9, 1])('sandboxes that all fail with the probability %d are kept', (rate) => {
  for (const count of [1, 2, 4, 40])
    expect(ejected(verdicts(count, () => rate, { requests: 20_000, seed: count }))).toEqual([]);
});

it.each([0.5, 0.9, 0.99])('an outage that fails requests with the probability %d ejects none', (rate) => {
  for (const count of [2, 4, 16])
    expect(ejected(verdicts(count, (_at, nowMs) => (nowMs < 20_000 ? 0 : rate)))).toEqual([]);
});

it('outages that begin and end for all sandboxes at once eject none', () => {
  const isDown = (_at: number, nowMs: number) => Math.floor(nowMs / 3_010) % 2;
  expect(ejected(verdicts(4, isDown, { requests: 20_000 }))).toEqual([]);
});

it('abandoned requests eject a sandbox, and never have it replaced', () => {
  const [sick = {}] = verdicts(3, (at) => (at === 0 ? 1 : 0), { outcome: 'abandoned' });
  expect(Object.keys(sick)).toEqual(['eject']);
});

it.each([
  ['from its start has the time of a load', 0, limits.loadMs],
  ['after it has worked has the usual time', 2_000, limits.outlierRecoveryMs],
])('a sandbox that returns 503 %s', (_when, fromMs, patienceMs) => {
  const options = { outcome: 'unavailable', requests: 32_000 } as const;
  const [{ eject = 0, replace } = {}] = verdicts(
    2,
    (at, nowMs) => Number(at === 0 && nowMs >= fromMs),
    options,
  );
  expect(replace).toBe(eject + patienceMs);
});

it('of sandboxes that return 500 from their start, only the first is replaced early', () => {
  const found = verdicts(6, (at) => Number(at < 2));
  expect(ejected(found)).toEqual([0, 1]);
  expect(found.filter(({ replace }) => replace !== undefined)).toHaveLength(1);
});
