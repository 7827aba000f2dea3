import { expect, it } from 'vitest';
import { burstRow, burstSvg, burstTable } from '../../../bench/trace/paper/burst.ts';

const call = (name: string, startMs: number, schedulingMs: number, failure = '') => ({
  name,
  startMs,
  schedulingMs,
  failure,
});
const calls = [
  call('busy', 1_000, 30_000, '503 no-capacity'),
  call('busy', 29_000, 4_000),
  call('rare', 2_000, 2_000),
  call('lost', 3_000, 30_000, '503 no-capacity'),
];
const memory = { reserve: { cells: 0, memoryMiB: 0 }, memoryMiB: { before: 400, peak: 900 } };
const before = { release: 'before', calls, starts: 10, cpuMs: 2_000, cpuSplit: {}, ...memory } as const;
const now = {
  release: 'now',
  calls: [call('busy', 1_000, 8_250)],
  starts: 8,
  cpuMs: 1_000,
  cpuSplit: {},
  ...memory,
} as const;

it('counts the wait of a failed call, and a first response from the first call of its function', () => {
  expect(burstRow(before)).toMatchObject({
    failed: 2,
    meanWaitMs: 16_500,
    firstResponses: { busy: 32_000, rare: 2_000 },
    unserved: ['lost'],
  });
});

it('prints the ratios of two builds, and draws both', () => {
  expect(burstTable([now, before].map(burstRow))).toMatch(/mean, ms +8,250 +16,500 +0\.50\n/);
  expect(burstSvg('a burst', [now, before], '').match(/<polyline/g)).toHaveLength(4);
});
