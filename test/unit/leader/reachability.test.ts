/** Workers that report to the leader, but that data planes cannot connect to. */
import { beforeEach, expect, it } from 'vitest';
import { DataPlaneNode } from '../../../src/core/leader/cluster/data-plane-node.ts';
import { areHalf } from '../../../src/core/leader/cluster/suspicions.ts';
import type { Condition, Fault } from '../../../src/core/model/messages/condition.ts';
import { dataPlaneId } from '../../../src/lib/ids.ts';
import { Stage } from './stage.ts';

let stage: Stage;
const listenerOf = (id: string): string => `tls:${id}:7300`;
const condition = (listener: string, faults: readonly Fault[] = []): Condition => ({
  host: 'host',
  wallMs: 0,
  listener,
  faults,
});
const checked = (): string[] => stage.leader.takeChecks(stage.nowMs).map(({ id }) => id);
const unreachable = (): string[] =>
  stage.leader.workers().flatMap((row) => (row.isUnreachable ? row.id : []));

function cutOff(...ids: string[]): void {
  const faults = ids.map((id): Fault => ({ kind: 'worker', subject: id, place: listenerOf(id), detail: '' }));
  stage.conditions.set('dp1', condition('', faults));
  stage.run(1_000);
  checked();
}

beforeEach(() => {
  stage = new Stage();
  stage.conditions.set('dp1', condition(''));
  for (const id of ['w1', 'w2']) {
    stage.conditions.set(id, condition(listenerOf(id)));
    stage.worker(id, { capacity: { sandboxes: 4 } });
  }
  stage.reconstructed();
});

it('all are checked at once and then every ten seconds, and a failed one sooner', () => {
  expect(checked()).toEqual(['w1', 'w2', 'dp1']);
  cutOff('w2');
  stage.run(1_000);
  expect(checked()).toEqual(['w2']);
  stage.run(8_000);
  expect(checked().toSorted()).toEqual(['dp1', 'w1', 'w2']);
});

it('an unreachable worker gets no start, even if the others are full, until it is reached again', () => {
  cutOff('w2');
  stage.put('a', 6);
  stage.run(1_000);
  expect([unreachable(), stage.spread()]).toEqual([['w2'], { w1: 4, w2: 0 }]);
  expect(stage.reason()).toContain('1 is unreachable for data planes');
  expect(stage.events.filter(({ event }) => event === 'worker-unreachable')).toHaveLength(1);
  cutOff();
  stage.run(1_000);
  expect([unreachable(), stage.spread()]).toEqual([[], { w1: 4, w2: 2 }]);
});

it('starts go on if no worker is reachable, since the data plane may be at fault', () => {
  cutOff('w1', 'w2');
  stage.put('a', 2);
  stage.run(1_000);
  expect(stage.spread()).toEqual({ w1: 1, w2: 1 });
});

it('a failure does not count for the new address of a worker', () => {
  cutOff('w2');
  stage.conditions.set('w2', condition('tls:moved:7300'));
  stage.run(1_000);
  expect([checked(), unreachable()]).toEqual([['w2'], []]);
});

it('a worker with a full disk gets only the starts for which no other has room', () => {
  const full: Fault = { kind: 'disk-full', subject: '', place: '/state', detail: '' };
  stage.conditions.set('w1', condition(listenerOf('w1'), [full]));
  cutOff();
  stage.put('a', 5);
  stage.run(1_000);
  expect(stage.spread()).toEqual({ w1: 1, w2: 4 });
});

it('the data planes on one port have one vote', () => {
  const all = ['a', 'a', 'a', 'b', 'c'].map((host, i) =>
    Object.assign(new DataPlaneNode(dataPlaneId(`dp${i}`), 0), { caller: `https://${host}:8080` }),
  );
  expect([areHalf(all.slice(0, 3), all), areHalf(all.slice(3), all)]).toEqual([false, true]);
  expect(areHalf(all.slice(2, 4), all)).toBe(false);
});
