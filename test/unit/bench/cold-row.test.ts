/** What one rate of cold starts comes to. */
import { expect, it } from 'vitest';
import { coldRow, headlineOf, holds } from '../../../bench/cold/result.ts';

const cluster = {
  cpuUsPerStart: { r1: 300, r2: 100, n1: 50 },
  leader: 'r1',
  placed: 100,
  elections: 0,
  probed: [
    { allocatedBytes: 3_000, decisions: 450, youngPausesMs: [7] },
    { allocatedBytes: 1_000, decisions: 0, youngPausesMs: [] },
  ],
};
const load = {
  latenciesMs: Array.from({ length: 100 }, (_, i) => 100 - i),
  lateMs: Array.from({ length: 102 }, () => 0.5),
  failures: new Map([
    ['504 timeout', [9, 9]],
    ['503 overloaded', [4]],
  ]),
  tookMs: 2_000,
};

it('has percentiles of what was served, the rate that was reached, and the rest as refused or lost', () => {
  expect(coldRow(51, load, cluster)).toEqual({
    rate: 51,
    achieved: 50,
    p50Ms: 51,
    p99Ms: 100,
    leaderCpuUsPerStart: 300,
    totalCpuUsPerStart: 450,
    allocatedBytesPerStart: 40,
    decisionsPerStart: 4.5,
    youngPausesMs: { n: 1, p50: 7, p99: 7, max: 7 },
    refusedMs: { n: 1, p50: 4, p99: 4, max: 4 },
    lost: 2,
    warm: 0,
    elections: 0,
    doubled: 0,
    sentLateP99Ms: 0.5,
  });
});

const rowWith = (placed: number) => coldRow(51, { ...load, failures: new Map() }, { ...cluster, placed });

it('holds only if each request was one start, under one leader', () => {
  expect([99, 100, 101].map((placed) => holds([rowWith(placed)]))).toEqual([false, true, false]);
  expect(holds([{ ...rowWith(100), lost: 1 }])).toBe(false);
  expect(holds([{ ...rowWith(100), elections: 1 }])).toBe(false);
});

it('does not count a request without a start as served', () => {
  expect(rowWith(60)).toMatchObject({ achieved: 30, warm: 40 });
});

it('allows refusals only in overload, and losses never', () => {
  const row = coldRow(80, load, cluster);
  expect(holds([{ ...row, lost: 0 }])).toBe(false);
  expect(holds([{ ...row, lost: 0, p99Ms: 900 }])).toBe(true);
  expect(holds([{ ...row, p99Ms: 900 }])).toBe(false);
});

it('the headline is the highest rate without a queue or a refusal', () => {
  const row = coldRow(100, { ...load, failures: new Map() }, cluster);
  const queued = { ...row, rate: 300, p99Ms: 2_000 };
  const refusing = coldRow(400, load, cluster);
  expect(headlineOf([{ ...row, rate: 200 }, row, queued, refusing])?.rate).toBe(200);
  expect(headlineOf([queued, refusing])).toBeUndefined();
});
