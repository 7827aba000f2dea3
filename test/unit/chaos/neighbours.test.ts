import { expect, it } from 'vitest';
import {
  judgeFlood,
  judgeLevels,
  judgeLoads,
  judgeMemory,
  judgeSlowdown,
  type Span,
  type Turn,
} from '../../../chaos/verifiers/neighbours.ts';

const turn = (fromMs: number, toMs: number, cpuMs = 0, small = 0): Turn => ({
  fromMs,
  toMs,
  cpuMs,
  sent: { small },
});
const TURNS = {
  flooded: [turn(0, 1_000), turn(4_000, 5_000)],
  baseline: [turn(2_000, 3_000), turn(6_000, 7_000)],
};

/** One every 10 ms. The first three of each turn meet a failover, and take `slowMs`. */
const spansIn = (turns: readonly Span[], slowMs: number): Span[] =>
  turns.flatMap(({ fromMs }) =>
    Array.from({ length: 100 }, (_, n) => ({
      fromMs: fromMs + 10 * n,
      toMs: fromMs + 10 * n + (n < 3 ? slowMs : 5),
    })),
  );
const spans = (baselineMs: number, floodedMs: number): Span[] => [
  ...spansIn(TURNS.baseline, baselineMs),
  ...spansIn(TURNS.flooded, floodedMs),
];

it('fails if the flood makes requests or calls over three times slower than the baseline', () => {
  expect(judgeSlowdown(TURNS, { requests: spans(10, 30), calls: spans(400, 600) })).toEqual({
    ok: true,
    what: 'p99 of requests 10 → 30 ms, 3.00 × (200 and 200 samples); p99 of calls 400 → 600 ms, 1.50 × (200 and 200 samples)',
  });
  expect(judgeSlowdown(TURNS, { requests: spans(10, 31), calls: spans(400, 600) }).ok).toBe(false);
  expect(judgeSlowdown(TURNS, { requests: spans(10, 10), calls: spans(400, 2_500) }).ok).toBe(false);
});

it('does not count calls that wait for the rest of a flood as the baseline', () => {
  const betweenTurns = spansIn(
    [
      { fromMs: 1_000, toMs: 2_000 },
      { fromMs: 5_000, toMs: 6_000 },
    ],
    2_500,
  );
  expect(judgeSlowdown(TURNS, { calls: [...spans(400, 2_500), ...betweenTurns] }).ok).toBe(false);
});

it('fails if one side has too few samples for a p99', () => {
  expect(judgeSlowdown(TURNS, { calls: spans(400, 400).slice(100) })).toEqual({
    ok: false,
    what: 'too few calls for a p99: 100 and 200 samples',
  });
});

it('demands a baseline with about the CPU use and the request rate of the flood', () => {
  const judged = (cpuMs: number, sent: number) =>
    judgeLoads({ flooded: [turn(0, 1_000, 1_000, 500)], baseline: [turn(1_000, 3_000, cpuMs, sent)] });
  expect(judged(2_200, 900)).toEqual({
    ok: true,
    what: '1.10 busy cores in the baseline, 1.00 in the flood; 450 requests/s in the baseline, 500 in the flood',
  });
  const unequal = [judged(2_500, 1_000), judged(1_500, 1_000), judged(2_000, 1_300), judged(2_000, 700)];
  expect(unequal.map(({ ok }) => ok)).toEqual([false, false, false, false]);
  expect(judgeLoads({ flooded: [], baseline: [] }).ok).toBe(false);
});

it('tells a level from steady growth', () => {
  expect(judgeLevels({ disk: [10, 200, 150, 210, 190, 220] }).ok).toBe(true);
  expect(judgeLevels({ disk: [100, 200, 300, 400, 500, 600] }).ok).toBe(false);
});

it('demands a flood that is both accepted and refused at its limit', () => {
  const isOk = (accepted: number, code: string): boolean =>
    judgeFlood({ large: { sent: 9, accepted, refused: { [code]: 5 } } }, { large: 'backlog-full' }).ok;
  expect([isOk(4, 'backlog-full'), isOk(0, 'backlog-full'), isOk(4, 'no-leader')]).toEqual([
    true,
    false,
    false,
  ]);
});

it('fails on one sample of memory above the bound, and without samples', () => {
  expect([[90, 100], [101, 90], []].map((samples) => judgeMemory(samples, 100).ok)).toEqual([
    true,
    false,
    false,
  ]);
});
