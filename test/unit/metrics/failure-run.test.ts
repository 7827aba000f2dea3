/** A function's failures in a row, from a data plane's meter to the leader's verdict. */
import { expect, it } from 'vitest';
import { keepsFailing, NO_RUN, runAfter, type FailureRun } from '../../../src/core/metrics/failure-run.ts';
import { RequestMeter } from '../../../src/core/metrics/request-meter.ts';
import { revisionId } from '../../../src/lib/ids.ts';

const DAY_MS = 86_400_000;

/**
 * @param reports the statuses in each report, such as `200,500 500`. `r` marks a refusal before a revision
 *   was chosen
 */
function runOf(reports: string, everyMs: number): FailureRun {
  const meter = new RequestMeter();
  let run = NO_RUN;
  for (const [at, report] of reports.split(' ').entries()) {
    const nowMs = at * everyMs;
    for (const status of report.split(','))
      meter[status.endsWith('r') ? 'refused' : 'ended'](revisionId(1), Number.parseInt(status), 1, nowMs);
    for (const counts of meter.take(nowMs)) run = runAfter(run, counts, nowMs);
  }
  return run;
}

it.for([
  ['500 500 500 500 500', 20_000, true],
  ['500 500 500 500 500', 7 * DAY_MS, true],
  ['500 500 500 500 500', 18_000, false],
  ['500 500 500 500', 60_000, false],
  ['500,500,500,500,500,500', 60_000, false],
  ['200,500 502 503r 504 500', 20_000, true],
  ['500,200 500 500 500 500', 60_000, false],
  ['500 500 500 302 500 500', 60_000, false],
  ['500 500 500 500 500 200', 60_000, false],
  ['500 401r 500 429r 500 499 500 500', 20_000, true],
  ['499 499 499 499 499 499', 60_000, false],
] as const)('%s, every %d ms, keeps failing: %s', ([reports, everyMs, isFailing]) => {
  const run = runOf(reports, everyMs);
  expect(keepsFailing(run, run.lastMs)).toBe(isFailing);
});

it('ends a day after the last failure', () => {
  const run = runOf('500 500 500 500 500', 20_000);
  expect([DAY_MS - 1, DAY_MS].map((ms) => keepsFailing(run, run.lastMs + ms))).toEqual([true, false]);
});
