/** A function that names a release must behave as it did then, so the rows of a released version never change. */
import { expect, it } from 'vitest';
import { DEFAULTS, LATEST_DEFAULTS, orderOf } from '../../../src/lib/defaults.ts';

/** Add the rows of a release when the next one begins. A later change of behaviour needs a row of the unreleased version. */
const RELEASED: Readonly<Record<string, readonly string[]>> = {
  '0.5': ['plainTrialRequest', 'procfileCommands', 'projectInterpreter', 'gunicornLimit'],
  '0.6': [
    'callerInPython',
    'workersNode',
    'machineCode',
    'sparedChildren',
    'laterProcfile',
    'declaredServers',
    'loadTimeout',
    'netlifyRules',
    'procfileRules',
    'ownDirectory',
  ],
  '0.7': [
    'contentTimes',
    'settingsRebuild',
    'socketServers',
    'laterHeaders',
    'buildNetwork',
    'singleWrites',
    'hostComparison',
  ],
  '0.8': ['timesFrom1980', 'sourceMapFile', 'sharedSysfs', 'steadyIntervals'],
};

it('no released version gains or loses a default', () => {
  const rows: Record<string, string[]> = {};
  for (const [name, { release }] of Object.entries(DEFAULTS))
    if (orderOf(release) < orderOf(LATEST_DEFAULTS)) (rows[release] ??= []).push(name);
  expect(rows).toEqual(RELEASED);
});
