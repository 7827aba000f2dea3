/** Small scenarios of faults that few seeds show. A seed's scenario changes with the draw, and these stay. */
import { expect, it } from 'vitest';
import { tell } from './counterexample.ts';
import { playScenario } from './play.ts';
import type { Scenario } from './scenario.ts';

const SCENARIOS: Readonly<Record<string, Omit<Scenario, 'seed'>>> = {
  'a fallback that got no room does not start after its successor has served': {
    slots: 1,
    features: ['slowExit'],
    apps: [[], []],
    steps: [
      { kind: 'untried', app: 1, pauseS: 1 },
      { kind: 'burst', app: 0, pauseS: 1 },
      { kind: 'burst', app: 1, pauseS: 60 },
    ],
  },
  'a deployment right after a restart waits for the memory of the exiting sandbox': {
    slots: 3,
    features: ['measured', 'slowExit'],
    apps: [['min'], ['min']],
    steps: [
      { kind: 'steady', app: 0, pauseS: 10 },
      { kind: 'restart', app: 0, pauseS: 0 },
      { kind: 'deploy', app: 0, pauseS: 10 },
    ],
  },
  'a rollback from a split gets the room of the sandbox without a stream': {
    slots: 1,
    features: ['twoWorkers'],
    apps: [['kept']],
    steps: [
      { kind: 'untried', app: 0, pauseS: 1 },
      { kind: 'call', app: 0, pauseS: 3 },
      { kind: 'untried', app: 0, pauseS: 3 },
      { kind: 'stream', app: 0, pauseS: 1 },
      { kind: 'split', app: 0, pauseS: 30 },
      { kind: 'rollback', app: 0, pauseS: 30 },
    ],
  },
  'a rollback from a split spares the sandbox with a stream, although the other has more requests': {
    slots: 1,
    features: ['twoWorkers'],
    apps: [['kept']],
    steps: [
      { kind: 'untried', app: 0, pauseS: 1 },
      { kind: 'call', app: 0, pauseS: 3 },
      { kind: 'untried', app: 0, pauseS: 3 },
      { kind: 'stream', app: 0, pauseS: 1 },
      { kind: 'split', app: 0, pauseS: 30 },
      { kind: 'burst', app: 0, pauseS: 3 },
      { kind: 'rollback', app: 0, pauseS: 30 },
    ],
  },
  'a trial that is killed beside another function’s start does not fail its deployment': {
    slots: 1,
    features: ['measured'],
    apps: [[], []],
    steps: [
      { kind: 'deploy', app: 1, flaw: 'slow', pauseS: 1 },
      { kind: 'deploy', app: 0, pauseS: 30 },
    ],
  },
  'a trial that is killed beside its evicted predecessor does not fail a new secret': {
    slots: 1,
    features: ['measured', 'slowExit'],
    apps: [['program', 'paused', 'kept']],
    steps: [
      { kind: 'call', app: 0, pauseS: 10 },
      { kind: 'secret', app: 0, pauseS: 30 },
    ],
  },
  'a last sandbox with a stream serves on while a neighbour waits for the quota': {
    slots: 1,
    features: ['quota'],
    apps: [[], []],
    steps: [
      { kind: 'stream', app: 0, stream: 'POST', pauseS: 1 },
      { kind: 'steady', app: 0, pauseS: 10 },
      { kind: 'call', app: 1, pauseS: 150 },
    ],
  },
  'new secrets reach the serving revision while a deployment waits for room': {
    slots: 1,
    features: [],
    apps: [[]],
    steps: [
      { kind: 'steady', app: 0, pauseS: 1 },
      { kind: 'untried', app: 0, pauseS: 10 },
      { kind: 'secret', app: 0, pauseS: 3 },
    ],
  },
};

it.each(Object.entries(SCENARIOS))('%s', async (_title, scenario) => {
  const outcome = await playScenario({ seed: 1, ...scenario });
  expect(outcome.violation, tell(outcome, 'story')).toBeUndefined();
  const commands = outcome.history.apps.flatMap((app) => app.commands);
  expect(commands.at(-1)?.outcome, tell(outcome, 'story')).not.toBe('failed');
});
