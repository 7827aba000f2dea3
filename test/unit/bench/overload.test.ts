/** What is told of a cluster that was asked for more cold starts than it can do. */
import { expect, it } from 'vitest';
import { overloadFigures, overloadHolds, type OverloadFigures } from '../../../bench/cold/overload.ts';

const load = (
  latenciesMs: readonly number[],
  failures: Readonly<Record<string, readonly number[]>> = {},
) => ({
  latenciesMs,
  failures: new Map(Object.entries(failures)),
  lateMs: [],
  tookMs: 1_000,
});
const rates = { held: 400, calm: 200, over: 600 };
const calm = { 'warm-up': load([90]), before: load([10]), recovery: load([90]), after: load([15]) };

function figuresOf(overload: ReturnType<typeof load>, more: Partial<typeof calm> = {}): OverloadFigures {
  return overloadFigures(rates, { ...calm, ...more, overload }, false);
}

it('an answer with status 503 is a refusal, and anything else that is not served is a loss', () => {
  const figures = figuresOf(load([700], { '503 overloaded': [20, 900], 'response timed out': [60_000] }));
  expect(figures).toMatchObject({ servedMs: { n: 1 }, refusedMs: { n: 2, max: 900 }, lost: 1 });
  expect(overloadHolds(figures)).toBe(false);
});

it('holds when refusals are early, and nothing is slow or refused five seconds later', () => {
  const early = load([700], { '503 overloaded': [999] });
  const late = load([700], { '503 overloaded': [1_001] });
  expect(overloadHolds(figuresOf(early))).toBe(true);
  expect(overloadHolds(figuresOf(late))).toBe(false);
  expect(overloadHolds(figuresOf(early, { after: load([16]) }))).toBe(false);
  expect(overloadHolds(figuresOf(early, { after: load([15], { '503 overloaded': [1] }) }))).toBe(false);
});
