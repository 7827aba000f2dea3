import { expect, it } from 'vitest';
import { paperRow } from '../../../bench/trace/paper/result.ts';

const call = (name: string, startMs: number, schedulingMs: number, failure = '') => ({
  name,
  startMs,
  schedulingMs,
  failure,
});
const seen = (atMs: number, cpuMs: number, count: number) => ({
  atMs,
  cpuMs,
  starts: count,
  sandboxes: new Map([['busy', count]]),
  memoryMiB: 500,
});

const warmUp = [call('busy', 1_000, 4_000), call('rare', 2_000, 1, '503 overloaded')];
const measured = [
  call('busy', 60_000, 2),
  call('busy', 70_000, 4),
  call('rare', 80_000, 50),
  call('rare', 120_000, 900, '502'),
];
const observations = [
  seen(0, 0, 9),
  seen(60_000, 100_000, 2),
  seen(120_000, 130_000, 5),
  seen(170_000, 131_000, 5),
];
const row = paperRow(
  { release: 'now', calls: [...warmUp, ...measured], observations, idleMemoryMiB: 100 },
  60_000,
  2,
);

it('counts failures apart from the latencies, and those of the warm-up apart from the others', () => {
  expect(row).toMatchObject({
    invocations: 4,
    failed: 1,
    failedInWarmUp: 1,
    schedulingMs: { n: 3, max: 50 },
    perFunctionSchedulingMs: { n: 2, max: 50 },
  });
});

it('measures the machine from the end of the warm-up to the last invocation', () => {
  expect(row).toMatchObject({ cpuPercent: 25, starts: 3, memoryMiB: { p50: 400 } });
});

it('includes the warm-up for the busiest function', () => {
  expect(row.busiest).toEqual({ sandboxes: 9, queueEndMs: 5_000 });
});
