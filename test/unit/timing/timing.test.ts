import { describe, expect, it } from 'vitest';
import { coldStartOf, totalOf, type Wait } from '../../../src/core/timing/cold-start.ts';
import { Durations } from '../../../src/core/timing/durations.ts';
import { RequestTimes } from '../../../src/core/timing/request-times.ts';
import { serverTiming } from '../../../src/data-plane/http/server-timing.ts';
import { revisionId } from '../../../src/lib/ids.ts';

const WAIT: Wait = { arrivedMs: 1_000, demandedMs: 1_000.5, endpointMs: 1_080, dispatchedMs: 1_080.25 };
const TIMES = { placement: 1_500, delivery: 2_000, start: 74_000 };

describe('the stages of a cold start', () => {
  it('add up to the wait; what nobody measured is travel', () => {
    const coldStart = coldStartOf(WAIT, TIMES);
    expect(coldStart).toEqual({
      queue: 500,
      placement: 1_500,
      command: 2_000,
      start: 74_000,
      travel: 2_000,
      dispatch: 250,
    });
    expect(coldStart && totalOf(coldStart)).toBe(80_250);
  });

  it('are those of the request that the sandbox was started for, not of one that came later', () => {
    expect(coldStartOf({ ...WAIT, arrivedMs: 1_040, demandedMs: 1_040 }, TIMES)).toBeUndefined();
  });

  it('are known if a report started the sandbox before the demand was sent', () => {
    const coldStart = coldStartOf({ ...WAIT, demandedMs: 1_010 }, TIMES);
    expect(coldStart).toMatchObject({ queue: 2_500, start: 74_000, travel: 0 });
    expect(coldStart && totalOf(coldStart)).toBe(80_250);
  });

  it('are never negative, though clocks run at different speeds', () => {
    expect(coldStartOf(WAIT, { ...TIMES, start: 76_300 })).toMatchObject({ travel: 0 });
  });
});

describe('a histogram of durations', () => {
  it.each([0.001, 0.4, 3, 80, 12_000, 3_000_000])('knows %d ms to a tenth', (ms) => {
    const durations = new Durations();
    durations.add(ms);
    expect(durations.percentile(0.5) / ms).toBeGreaterThan(0.9);
    expect(durations.percentile(0.5) / ms).toBeLessThan(1.1);
  });

  it('has percentiles', () => {
    const durations = new Durations();
    for (let ms = 1; ms <= 1_000; ms++) durations.add(ms);
    expect(durations.percentile(0.5) / 500).toBeCloseTo(1, 0);
    expect(durations.percentile(0.99) / 990).toBeCloseTo(1, 0);
    expect(new Durations().percentile(0.5)).toBe(0);
  });

  it('forgets: after twenty thousand fast requests the slow ones before them are no longer the median', () => {
    const durations = new Durations();
    for (let i = 0; i < 15_000; i++) durations.add(500);
    for (let i = 0; i < 20_000; i++) durations.add(1);
    expect(durations.percentile(0.5)).toBeLessThan(1.1);
    expect(durations.total).toBeLessThanOrEqual(10_001);
  });
});

describe('what a data plane has measured', () => {
  it('is told once, so many revisions at a time, in turn', () => {
    const times = new RequestTimes();
    for (const revision of [1, 2, 1, 3]) times.warm(revisionId(revision), 1);
    const coldStart = coldStartOf(WAIT, TIMES);
    if (coldStart !== undefined) times.cold(revisionId(3), coldStart);
    const first = times.take(2);
    expect(first.map(({ revision, counts }) => [revision, counts])).toEqual([
      [1, [2]],
      [2, [1]],
    ]);
    times.warm(revisionId(1), 1);
    expect(times.take(1)).toMatchObject([{ revision: 3, counts: [1], coldStart }]);
    expect(times.take(2)).toMatchObject([{ revision: 1 }]);
    expect(times.take(2)).toEqual([]);
  });
});

describe('Server-Timing', () => {
  it('has the queue and the function; of a cold start its stages instead of the queue', () => {
    expect(serverTiming(0.0412, 3.2, undefined)).toBe('queue;dur=0.041, function;dur=3.2');
    expect(serverTiming(80.25, 3, coldStartOf(WAIT, TIMES))).toBe(
      'queue;dur=0.5, placement;dur=1.5, command;dur=2, start;dur=74, travel;dur=2, dispatch;dur=0.25, function;dur=3',
    );
  });
});
