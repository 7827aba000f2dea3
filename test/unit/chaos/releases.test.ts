import { expect, it } from 'vitest';
import { judgeReleases } from '../../../chaos/verifiers/releases.ts';

function failedChecks(journal: string, acknowledged: readonly number[]): string[] {
  const lines = journal.split(', ').map((line) => {
    const [event = '', deployment] = line.split(' ');
    return { event, deployment: Number(deployment) };
  });
  return Object.entries(judgeReleases(lines, acknowledged)).flatMap(([name, { ok }]) => (ok ? [] : name));
}

it.each([
  ['begin 1, tick 1, begin 2, end 2', [2], []],
  ['begin 1, end 1, begin 1, end 1', [1], ['once']],
  ['begin 1, begin 2, tick 1, end 2', [2], ['apart']],
  ['begin 1, end 1, begin 2', [1, 2], ['ran']],
  ['begin 1, end 1', [], ['ran']],
])('the journal "%s" with the acknowledged deployments %j fails %j', (journal, acknowledged, failed) => {
  expect(failedChecks(journal, acknowledged)).toEqual(failed);
});
