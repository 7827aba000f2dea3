/** Traces that are made up or sampled, and what a replay comes to. */
import { describe, expect, it } from 'vitest';
import { cdfSvg, sharesOf } from '../../../bench/lib/cdf.ts';
import type { Call } from '../../../bench/trace/replay.ts';
import { samplesOf, totalsOf, traceRow } from '../../../bench/trace/result.ts';
import { traceOf } from '../../../bench/trace/source.ts';
import { synthesize } from '../../../bench/trace/synthetic.ts';
import { countsOf, endingBy, functionsOf, needsOf, sampler, type Trace } from '../../../bench/trace/trace.ts';
import { prng } from '../../../src/lib/prng.ts';

const MINUTES = 300_000;
const fn = (name: string, memoryMiB?: number) => ({ name, memoryMiB });

const ranked = (trace: Trace): number[] => [...countsOf(trace).values()].sort((a, b) => b - a);

describe('a trace that is made up', () => {
  const options = { functions: 500, perSecond: 60, lastsMs: MINUTES };
  const trace = synthesize(options, prng(1));

  it('is the same for the same seed, and another for another', () => {
    expect(synthesize(options, prng(1))).toEqual(trace);
    expect(synthesize(options, prng(2))).not.toEqual(trace);
  });

  it.each([1, 2, 3])('has the rate that is asked for, and calls every function (seed %i)', (seed) => {
    const other = synthesize(options, prng(seed));
    expect([other.length, functionsOf(other).length]).toEqual([18_000, 500]);
    expect(other.every(({ startMs }) => startMs >= 0 && startMs < MINUTES)).toBe(true);
    expect(other).toEqual(other.toSorted((a, b) => a.startMs - b.startMs));
  });

  it('has a tenth of the functions called nine times in ten, and half of them hardly ever', () => {
    const counts = ranked(trace);
    const first = counts.slice(0, 50).reduce((sum, count) => sum + count, 0);
    expect(first / trace.length).toBeGreaterThan(0.85);
    expect(counts[250]).toBeLessThan(5);
  });

  it('has functions that are called by a timer, in bursts, and at random', () => {
    // The deviation of the gaps over their mean: 0 for a timer, 1 at random, more in bursts.
    const variations = functionsOf(trace)
      .map((own) => trace.filter((call) => call.function === own).map(({ startMs }) => startMs))
      .filter((starts) => starts.length >= 30)
      .map((starts) => {
        const gaps = starts.slice(1).map((ms, i) => ms - (starts[i] ?? 0));
        const mean = gaps.reduce((sum, gap) => sum + gap, 0) / gaps.length;
        return Math.sqrt(gaps.reduce((sum, gap) => sum + (gap - mean) ** 2, 0) / gaps.length) / mean;
      });
    const between = (low: number, high: number): number =>
      variations.filter((variation) => variation >= low && variation < high).length;
    expect(between(0, 0.01)).toBeGreaterThan(5);
    expect(between(0.6, 1.4)).toBeGreaterThan(5);
    expect(between(1.5, 100)).toBeGreaterThan(3);
  });

  it('with fewer invocations than functions calls as many as there are invocations', () => {
    expect(ranked(synthesize({ functions: 500, perSecond: 1, lastsMs: 60_000 }, prng(1)))).toEqual(
      Array.from({ length: 60 }, () => 1),
    );
  });
});

describe('a sample of a trace', () => {
  const counts = new Map([1_000, 30, 20, 10].map((count) => [fn(`${count} times`), count]));

  it('has whole functions, without those that exceed the rate', () => {
    const taken = sampler({ functions: undefined, perSecond: 6, lastsMs: 10_000 }, prng(1))(counts);
    expect(new Set([...taken].map((own) => counts.get(own)))).toEqual(new Set([10, 20, 30]));
  });

  it('has at most as many functions as are asked for, and others with another seed', () => {
    const options = { functions: 1, perSecond: 1_000, lastsMs: 10_000 };
    const samples = Array.from({ length: 30 }, (_, seed) => [...sampler(options, prng(seed))(counts)]);
    expect(samples.every(({ length }) => length === 1)).toBe(true);
    expect(new Set(samples.flat()).size).toBe(4);
  });
});

describe('an execution', () => {
  it('lasts for whole milliseconds, and not beyond the end of the replay', () => {
    const calls = [0.2, 12.6, 5_000].map((busyMs) => ({ function: fn('f'), startMs: 100, busyMs }));
    expect(endingBy(calls, 1_000).map(({ busyMs }) => busyMs)).toEqual([1, 13, 900]);
  });

  it('needs a sandbox of its own while it lasts', () => {
    const call = (name: ReturnType<typeof fn>, startMs: number) => ({ function: name, startMs, busyMs: 100 });
    const [small, big] = [fn('small'), fn('big', 1_000)];
    const trace = [call(small, 0), call(small, 50), call(small, 100), call(big, 0), call(big, 200)];
    expect(needsOf(trace, 10)).toEqual({ sandboxes: 3, memoryMiB: 1_020, longestMs: 100 });
  });
});

describe('the flags', () => {
  const flags = { from: '0', minutes: '1', seed: '1' };
  it.each([
    [{ synthetic: '5', trace: ['t.csv'] }, 'cannot be combined'],
    [{ invocations: ['i.csv'] }, '--durations: it is missing'],
    [{ durations: ['d.csv'] }, '--invocations: it is missing'],
    [{ synthetic: '5', functions: '3' }, '--functions: only applies to a trace read from a file'],
    [{ synthetic: 'many' }, '--synthetic: "many" is not a positive integer'],
    [{ rate: '-1' }, '--rate: "-1" is not a positive number'],
  ])('%j are refused', async (own, message) => {
    await expect(traceOf({ ...flags, ...own }, () => undefined)).rejects.toThrow(message);
  });
});

describe('the result', () => {
  const [f, g] = [fn('f'), fn('g')];
  const call = (own: typeof f, schedulingMs: number, isCold = false): Call => ({
    ...{ function: own, failure: '', tookMs: 100 + schedulingMs, busyMs: 100, isCold },
  });
  const calls = [call(f, 1), call(f, 2), call(f, 3), call(g, 100), call(g, 8, true)];
  const rows = (all: readonly Call[]) =>
    (['warm', 'cold'] as const).map((invocations) => traceRow(invocations, samplesOf(all, invocations)));

  it('has latencies without the execution time, of invocations and of functions, cold ones apart', () => {
    expect(rows(calls)).toEqual([
      {
        invocations: 'warm',
        schedulingMs: { n: 4, p50: 3, p99: 100, max: 100 },
        functionSchedulingMs: { n: 2, p50: 100, p99: 100, max: 100 },
        slowdown: { n: 4, p50: 1.03, p99: 2, max: 2 },
      },
      {
        invocations: 'cold',
        schedulingMs: { n: 1, p50: 8, p99: 8, max: 8 },
        functionSchedulingMs: { n: 1, p50: 8, p99: 8, max: 8 },
        slowdown: { n: 1, p50: 1.08, p99: 1.08, max: 1.08 },
      },
    ]);
  });

  it('counts failed invocations, and not slow ones', () => {
    const all = [call(f, 5_000), { ...call(f, 1), failure: '504 timeout' }];
    expect(totalsOf({ calls: all, lateMs: [0] }, 20).failed).toBe(1);
  });

  it('is drawn with the share of values up to each', () => {
    expect(sharesOf([1, 2, 4, 8])).toEqual([
      [1, 0.25],
      [2, 0.5],
      [4, 0.75],
      [8, 1],
    ]);
    const many = sharesOf(Array.from({ length: 10_000 }, (_, i) => i));
    expect([many.length, many.at(-1)]).toEqual([500, [9_999, 1]]);
  });

  it('is drawn without the axis labels that would overlap', () => {
    const lines = [{ label: 'slow', colour: '#000', values: [10, 100_000] }];
    const svg = cdfSvg('', [{ title: '', unit: ' ms', lines }], '');
    expect(svg.match(/[\d,]+(?= ms<)/g)?.join(' ')).toBe('10 20 50 100 200 500 1,000 10,000 100,000');
  });
});
