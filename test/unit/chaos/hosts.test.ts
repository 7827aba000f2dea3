import { describe, expect, it } from 'vitest';
import {
  figuresOf,
  judgeLoss,
  judgeRecovery,
  judgeSafety,
  judgeUnharmed,
  longestGap,
  WRONG_BYTES,
  type Observation,
  type Round,
  type Work,
} from '../../../chaos/verifiers/hosts.ts';
import type { Verdict } from '../../../chaos/verifiers/verdict.ts';

const seen = (work: Work, atMs: number, ms: number, failure = ''): Observation => ({
  work,
  atMs,
  ms,
  failure,
});

const USUAL: readonly Work[] = [
  'GET min 2',
  'GET only sandbox',
  'GET limit',
  'GET cold',
  'POST min 2',
  'stream',
  'call',
  'running call',
  'deploy',
];

/** A fault of ten seconds, in which all other work succeeded at once. */
const round = (...more: readonly Observation[]): Round => ({
  target: 'a (leader)',
  time: '',
  repairMs: 10_000,
  slowPostStarts: 1,
  processStarts: 1,
  observations: [...USUAL.map((work) => seen(work, 6_000, 10)), ...more],
});

const failed = (verdicts: Record<string, Verdict>): string[] =>
  Object.keys(verdicts).filter((name) => verdicts[name]?.ok !== true);

describe('the loss of a host', () => {
  it.each([
    ['pair', 'GET min 2', 1_500],
    ['only', 'GET only sandbox', 2_500],
    ['owner', 'GET limit', 2_500],
    ['open', 'open POST', 5_000],
    ['open', 'stream', 5_000],
    ['restart', 'running call', 10_000],
  ] as const)('%s: the slowest %s may take %i ms in the median fault', (check, work, limitMs) => {
    const inTime = round(seen(work, 0, limitMs));
    const late = round(seen(work, -5, limitMs + 1));
    expect(failed(judgeLoss([inTime, late, inTime]))).toEqual([]);
    expect(failed(judgeLoss([late, inTime, late]))).toEqual([check]);
  });

  it('may fail no GET in any fault, also while the host returns', () => {
    const { get } = judgeLoss([round(), round(seen('GET limit', 12_000, 1, '502')), round()]);
    expect(get).toEqual({
      ok: false,
      what: 'fault 2 of a (leader): 1 × GET limit: 502, due 12.0 s to 12.0 s',
    });
  });

  it('may fail the POSTs of its first second', () => {
    expect(failed(judgeLoss([round(seen('POST limit', 1_000, 1, '502'))]))).toEqual([]);
    expect(failed(judgeLoss([round(seen('POST limit', 1_001, 1, '502'))]))).toEqual(['post']);
  });
});

it.each([
  ['deploy', 'deploy'],
  ['cold', 'GET cold'],
  ['warm', 'POST min 2'],
] as const)('%s: a half broken host may fail a %s for 5 s', (check, work) => {
  expect(failed(judgeRecovery([round(seen(work, 4_999, 1, '503'))]))).toEqual([]);
  expect(failed(judgeRecovery([round(seen(work, 5_000, 1, '503'))]))).toEqual([check]);
});

it.each([
  ['bytes', round(seen('GET page', 0, 1, `${WRONG_BYTES} (0)`))],
  ['limit', round(seen('POST limit', 0, 1, '409 by the function at b'))],
  ['once', { ...round(), slowPostStarts: 2 }],
  ['calls', round(seen('schedule', 0, 1, 'never ran'))],
])('no fault excuses a breach of %s', (check, broken) => {
  expect(failed(judgeSafety([round(), broken]))).toEqual([check]);
});

it('a pause may not even close a stream', () => {
  expect(judgeUnharmed([round()]).ok).toBe(true);
  expect(judgeUnharmed([round(seen('stream', 0, 1, 'closed'))]).ok).toBe(false);
});

it('a run without faults or without observations passes no check of availability', () => {
  for (const rounds of [[], [{ ...round(), processStarts: 0, observations: [] }]])
    for (const verdicts of [judgeLoss(rounds), judgeRecovery(rounds)])
      expect(failed(verdicts)).toEqual(Object.keys(verdicts));
});

it('figures separate the fault from the return of the host, and omit the time before it', () => {
  const [row] = figuresOf([
    round(seen('GET min 2', -900, 800), seen('GET min 2', 0, 400), seen('GET min 2', 10_000, 700, '502')),
  ]);
  expect(row).toMatchObject({ sent: 4, failed: 1, slowestMs: { max: 400 }, slowestOnReturnMs: { max: 700 } });
});

it('a silence counts from the fault on', () => {
  expect(longestGap(1_000, [0, 900, 1_400, 1_500])).toBe(400);
  expect(longestGap(1_000, [0, 1_100, 1_800])).toBe(700);
});

it('a half broken host keeps its background process', () => {
  expect(failed(judgeRecovery([{ ...round(), processStarts: 2 }]))).toEqual(['process']);
});
