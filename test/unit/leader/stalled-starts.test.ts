/** Starts on a worker that reports a hung disk only after it has received them. */
import { beforeEach, expect, it } from 'vitest';
import type { Fault } from '../../../src/core/model/messages/condition.ts';
import { Stage } from './stage.ts';

const SLOW: Fault = { kind: 'slow-disk', subject: '', place: '/state', detail: '' };
let stage: Stage;

function stall(slow: string): void {
  for (const id of stage.workers.keys())
    stage.conditions.set(id, { host: id, wallMs: 0, listener: '', faults: id === slow ? [SLOW] : [] });
  stage.run(1_000);
  stage.leader.takeChecks(stage.nowMs);
  stage.run(500);
}

const placements = (): string[] =>
  stage.events.filter(({ event }) => event === 'placed').map(({ message }) => message);

beforeEach(() => {
  stage = new Stage();
  stage.worker('w1').starts = 'never';
  stage.reconstructed();
});

it('a trial is repeated on a sound worker', () => {
  stage.try('a', stage.put('a', 0).spec);
  stage.worker('w2');
  stall('w1');
  expect(stage.trials).toMatchObject([{ ok: true, worker: 'w2' }]);
});

it('a start moves to a sound worker, and not back if that one’s disk becomes slow instead', () => {
  stage.put('a', 1);
  stage.run(500);
  stage.worker('w2').starts = 'never';
  stall('w1');
  stall('w2');
  expect(placements()).toEqual(['on w1', 'on w2']);
});

it('a start that has run for long is not given up for one slow sync', () => {
  stage.put('a', 1);
  stage.run(10_000);
  stage.worker('w2');
  stall('w1');
  expect(placements()).toEqual(['on w1']);
});

it('a start and a trial go on if there is no other worker', () => {
  stage.try('b', stage.put('a', 1).spec);
  stall('w1');
  expect(placements().toSorted()).toEqual(['on w1', 'trial on w1']);
  expect(stage.trials).toEqual([]);
});
