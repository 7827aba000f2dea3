/**
 * Histories that failed when the roles played them. Each is reduced to its cause, and played with several
 * timings.
 */
import { expect, test } from 'vitest';
import type { History } from './histories/generators.ts';
import { playByRoles } from './roles/role-run.ts';
import type { Step } from './histories/steps.ts';
import { ant, call, cut, failOver, of, remove, wait } from './histories/step-shorthands.ts';

const HISTORIES: readonly (Omit<History, 'random'> & { readonly title: string })[] = [
  {
    title: 'no port is freed while a data plane that the leader does not know holds it',
    of: of(4),
    steps: [wait(62), cut(4, 'out'), failOver(0), ant({ min: 1 }), wait(4_205), remove, wait(1_000)],
  },
  {
    title: 'a canary with a minimum does not bring back the revision before the idle one',
    of: of(2),
    steps: [
      ant(),
      wait(100),
      ant(),
      wait(100),
      ant({ min: 1, percent: 10 }),
      wait(10_000),
      call(4),
      wait(500),
    ],
  },
  {
    title: 'the last good revision serves if the new one loses its worker before its routes are settled',
    of: of(2),
    steps: [
      ant({ min: 2 }),
      wait(4_000),
      failOver(0),
      wait(300),
      { do: 'cordon', who: 1 },
      wait(100),
      ant({ min: 1 }),
      wait(600),
      { do: 'kill worker', who: 0 },
      wait(4_000),
      call(2),
      wait(500),
    ],
  },
  {
    title: 'the last good revision serves if the first start after a deployment at scale zero fails',
    of: of(1),
    steps: [
      wait(4_000),
      ant(),
      wait(100),
      ant(),
      wait(500),
      { do: 'starts fail', who: 0, times: 1 },
      call(1),
      wait(1_000),
    ],
  },
];

test.each(HISTORIES)('$title', async (history) => {
  for (const random of [1, 2, 3])
    expect((await playByRoles({ random, ...history })).failovers).toBeGreaterThan(0);
});

test('a run whose sandbox is crashed may lack the rest of its output', async () => {
  const steps: Step[] = [
    { do: 'fail over', old: 'cut off', leaderlessMs: 0 },
    { do: 'fail over', old: 'frozen', leaderlessMs: 0 },
    wait(1),
    failOver(0),
    wait(3_187),
    failOver(80),
    { do: 'a sandbox crashes', which: 3 },
  ];
  expect((await playByRoles({ random: 33_934_636, of: of(2), steps })).tasks).toContain('read');
});
