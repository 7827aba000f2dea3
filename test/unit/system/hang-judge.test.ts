import { expect, it } from 'vitest';
import { HangJudge, type Observation } from '../../../src/lib/hang-judge.ts';

const STUCK: Observation = { kind: 'stuck' };
const computing = (cpuMs: number): Observation => ({ kind: 'computing', cpuMs });

function served(seconds: number, judge = new HangJudge()): HangJudge {
  for (let i = 0; i < seconds; i++) judge.observe({ kind: 'serving' });
  return judge;
}

/** The observations repeat. Infinity: not within an hour. */
function secondsToRestart(judge: HangJudge, ...observations: Observation[]): number {
  for (let i = 0; i < 3_600; i++)
    if (judge.observe(observations[i % observations.length] ?? STUCK)) return i + 1;
  return Infinity;
}

it.each<[string, number, Observation[]]>([
  ['is stuck', 9, [STUCK]],
  ['loops, on any number of cores', 9, [computing(4_000)]],
  ['loops with a tenth of a core', 90, [computing(100)]],
  ['gets no processor', Infinity, [computing(0)]],
  ['waits for its disk', Infinity, [{ kind: 'waiting-for-disk' }]],
  ['responds with an error now and then', Infinity, [STUCK, STUCK, { kind: 'alive' }]],
])('a process that %s is restarted after %d s', (_what, seconds, observations) => {
  expect(secondsToRestart(served(5), ...observations)).toBe(seconds);
});

it('a new process may replay its log for five minutes, but may not be stuck', () => {
  const judge = served(5);
  judge.onNewProcess();
  expect(secondsToRestart(served(1, judge), computing(1_000))).toBe(300);
  expect(secondsToRestart(served(0), STUCK)).toBe(9);
});

it('the pause between restarts doubles, until the process has served for a minute', () => {
  const judge = served(5);
  const pauses = Array.from({ length: 8 }, () => secondsToRestart(judge, STUCK));
  expect(pauses).toEqual([9, 10, 20, 40, 80, 160, 300, 300]);
  expect(secondsToRestart(served(60, judge), STUCK)).toBe(9);
});
