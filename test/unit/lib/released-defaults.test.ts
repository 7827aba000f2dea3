/** A function that names a release must behave as it did then, so the rows of a released version never change. */
import { expect, it } from 'vitest';
import { DEFAULTS, hasDefault, LATEST_DEFAULTS } from '../../../src/lib/defaults.ts';

/** Add the rows of a release when it is published. A later change of behaviour needs a row of the unreleased version. */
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
  '0.9': [
    'pinnedFiles',
    'soleGvisorWriter',
    'soleVolumeUser',
    'volumeOnOneDisk',
    'cpuScaling',
    'longGrace',
    'watchdogUpstream',
    'lambdaProjects',
  ],
  '0.10': [
    'compression',
    'longerWaits',
    'anyTarget',
    'visibleLimit',
    'limitAboveMemory',
    'waitForStart',
    'keptForTrial',
  ],
  '0.11': ['stopFirstWaits', 'subscribersFollow', 'socketIoInNode', 'ownHeap', 'cachedPages'],
};

it('no released version gains or loses a default', () => {
  const rows: Record<string, string[]> = {};
  for (const [name, { release }] of Object.entries(DEFAULTS))
    if (release in RELEASED || release !== LATEST_DEFAULTS) (rows[release] ??= []).push(name);
  expect(rows).toEqual(RELEASED);
});

it('0.10 comes after 0.9, and is not 0.1', () => {
  expect(hasDefault('0.10', 'longGrace')).toBe(true);
  expect(hasDefault('0.1', 'longGrace')).toBe(false);
});
