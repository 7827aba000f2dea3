/** A day of counts in a data plane, and the merging of several. */
import { expect, it } from 'vitest';
import { FunctionHistory, type HistorySlot } from '../../../src/core/metrics/function-history.ts';
import { periodOf, rangeOf, type Period } from '../../../src/core/metrics/periods.ts';
import { functionUid } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';

const SHOP = functionUid(1);
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const START = 20_000 * DAY;

/** @param skewMs of the leader's clock */
function periods(history: FunctionHistory, rangeMs: number, nowMs: number, skewMs = 0): Period[] {
  const range = rangeOf(rangeMs, START + nowMs + skewMs);
  return range
    ? history.read({ uid: SHOP, ...range }, nowMs).map((slot) => periodOf([slot], range.slotMs))
    : [];
}

it.each([5 * MINUTE, HOUR, DAY])(
  'has the rate and the latency of the last %i ms, after two days',
  (rangeMs) => {
    const history = new FunctionHistory(0, START);
    const endMs = 2 * DAY + 150_000;
    for (let nowMs = 0; nowMs < endMs; nowMs += 2_500)
      history.ended(SHOP, nowMs % 5_000 === 0 ? 500 : 200, 16, nowMs);
    for (const skewMs of [0, 3 * DAY]) {
      const all = periods(history, rangeMs, endMs, skewMs);
      const figures = all.map(({ rate, errors = 0, requests = 0, p99Ms }) =>
        [rate, errors / requests, p99Ms].join(),
      );
      expect([all.length >= 60, [...new Set(figures)]]).toEqual([true, ['0.4,0.5,16.4']]);
    }
  },
);

it('has zeroes for an idle time, also where an earlier day had requests, and a gap before the start', () => {
  const history = new FunctionHistory(0, START);
  for (let nowMs = 0; nowMs < HOUR; nowMs += MINUTE) history.ended(SHOP, 200, 1, nowMs);
  expect(periods(history, DAY, HOUR).filter(({ coverage }) => coverage === 'unknown')).toHaveLength(276);
  history.ended(SHOP, 200, 1, DAY + 2 * HOUR);
  const counts = periods(history, DAY, DAY + 3 * HOUR).map(({ requests }) => requests);
  expect(counts.filter((count) => count !== 0)).toEqual([1]);
});

it('drops the function that was idle longest, and then reports its past as unknown', () => {
  const history = new FunctionHistory(0, START);
  history.ended(SHOP, 200, 1, 10 * MINUTE);
  for (let n = 0; n < limits.historyFunctions; n++) history.ended(functionUid(2 + n), 200, 1, 20 * MINUTE);
  const coverage = periods(history, HOUR, HOUR).map((period) => period.coverage);
  expect(coverage.lastIndexOf('unknown')).toBe(9);
});

it('marks a period that a data plane lacks, and never shows it as zero', () => {
  const idle: HistorySlot = {
    knownMs: 5_000,
    requests: 0,
    errors: 0,
    abandoned: 0,
    coldStarts: 0,
    p50Ms: 0,
    p99Ms: 0,
    rateLimited: 0,
  };
  const busy = { ...idle, requests: 10, p50Ms: 2, p99Ms: 9 };
  expect(periodOf([busy, idle], 5_000)).toMatchObject({ coverage: 'complete', rate: 2, p50Ms: 2, p99Ms: 9 });
  expect(periodOf([busy, undefined], 5_000)).toMatchObject({ coverage: 'partial', rate: 2 });
  expect(periodOf([idle, { ...idle, knownMs: 0 }], 5_000)).toEqual({ coverage: 'unknown' });
});
