/** The runs of latest.test.ts with more seeds. */
import { expect, it } from 'vitest';
import { assertLatestWins } from './play.ts';

it('callers get the code of the latest-begun command that succeeded', { timeout: 600_000 }, async () => {
  expect(await assertLatestWins('ample', 100, 80)).toEqual(
    expect.arrayContaining([
      ...['succeeded', 'overtaken', 'failed', 'canceled', 'unstarted', 'open'].map(
        (outcome) => `deploy ${outcome}`,
      ),
      'rollback succeeded',
      'delete succeeded',
      'access succeeded',
      'write succeeded',
    ]),
  );
});

it('they also do if the application fits only once', { timeout: 600_000 }, async () => {
  expect(await assertLatestWins('tight', 100, 60)).toEqual(
    expect.arrayContaining(['rollback succeeded', 'deploy succeeded', 'deploy failed']),
  );
});
