/** The share of cheap requests in a queue. */
import { expect, it } from 'vitest';
import { RequestMix } from '../../../src/core/dispatch/request-mix.ts';

const times = (count: number, ms: number): number[] => Array.from({ length: count }, () => ms);

/** Requests of these durations end one after the other. */
function cheapPctOf(durations: number[], { openSinceMs = [] as number[], laterMs = 0 } = {}) {
  const mix = new RequestMix();
  let nowMs = 0;
  for (const ms of durations) mix.add(nowMs, (nowMs += ms));
  const open = openSinceMs.map((sentMs) => ({ sentMs }));
  mix.review(open, nowMs + laterMs);
  return mix.cheapPct;
}

it.each([
  ['requests of similar cost', [50, 100, 150, 50, 200, 100], 0],
  ['one outlier among many requests', [...times(20, 100), 1_500, ...times(20, 100)], 0],
  ['a page among uploads', [800, 800, 5, 800], 25],
  ['an upload among pages', [...times(50, 2), 800, ...times(49, 2)], 99],
])('finds the percentage in %s', (_name, durations, pct) => {
  expect(cheapPctOf(durations)).toBe(pct);
});

it('compares with open requests if they hold most slots, however old they are', () => {
  const anHourAgo = -3_600_000;
  expect(cheapPctOf(times(10, 100), { openSinceMs: [anHourAgo, anHourAgo] })).toBe(100);
  expect(cheapPctOf(times(10, 100), { openSinceMs: [anHourAgo, 950] })).toBe(0);
});

it('has no result without a recent request', () => {
  expect(cheapPctOf([])).toBeUndefined();
  expect(cheapPctOf([800, 5], { laterMs: 30_000 })).toBeUndefined();
});
