/** New routes of a function: what they mean for the revision that loses its traffic (RO1 to RO4). */
import { describe, expect, it } from 'vitest';
import type { Revision } from '../../../src/core/model/function.ts';
import { NEXT, scales, serving } from './serving.ts';

function firstOf(stage: ReturnType<typeof serving>): Revision {
  const [first] = stage.record('hello').revisions;
  if (first === undefined) throw new Error('it has a revision');
  return first;
}

describe('a revision that has lost its traffic', () => {
  it('stays gone, though data planes still tell of requests that it had', () => {
    const stage = serving(2);
    const first = firstOf(stage);
    stage.loads = [{ revision: first.id, inFlight: 2, queued: 0 }];
    stage.put('hello', 2, NEXT);
    stage.run(5_000);
    expect(scales(stage)).toEqual({ 2: 2 });
  });

  it('stays gone if an open request is reported only after its withdrawal', () => {
    const stage = serving(1);
    const first = firstOf(stage);
    stage.put('hello', 1, NEXT);
    stage.run(5_000);
    for (const inFlight of [0, 1]) {
      stage.loads = [{ revision: first.id, inFlight, queued: 0 }];
      stage.run(1_000);
      stage.loads = [];
      stage.run(1_000);
    }
    expect(scales(stage)).toEqual({ 2: 1 });
  });

  it('serves on while requests wait for it, which would start it again', () => {
    const stage = serving(2);
    const first = firstOf(stage);
    stage.loads = [{ revision: first.id, inFlight: 2, queued: 1 }];
    stage.put('hello', 2, NEXT);
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 2, 2: 2 });
    const started = stage.commands.length;
    stage.loads = [{ revision: first.id, inFlight: 2, queued: 0 }];
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 2: 2 });
    expect(stage.commands.slice(started).filter((command) => command.includes('create'))).toEqual([]);
  });

  it('is withdrawn after the longest time that a request may wait, though others wait by then', () => {
    const stage = serving(2);
    const first = firstOf(stage);
    const before = stage.leader.sandboxes().map(({ id }) => id);
    const left = (): string[] =>
      stage.leader.sandboxes().flatMap(({ id }) => (before.includes(id) ? [id] : []));
    stage.loads = [{ revision: first.id, inFlight: 0, queued: 1 }];
    stage.put('hello', 2, NEXT);
    stage.run(first.spec.routing.queueTimeoutMs - 100);
    expect(left()).toEqual(before);
    stage.run(200);
    expect(left()).toEqual([]);
  });

  it('is scaled by its own calls afterwards', () => {
    const stage = serving(1);
    const first = firstOf(stage);
    stage.put('hello', 1, NEXT);
    stage.run(5_000);
    stage.loads = [{ revision: first.id, inFlight: 0, queued: 1 }];
    stage.run(100);
    expect(scales(stage)).toEqual({ 1: 1, 2: 1 });
    stage.loads = [];
    stage.run(200_000);
    expect(scales(stage)).toEqual({ 2: 1 });
  });

  it('serves on under a new leader while it is called', () => {
    const stage = serving(1);
    const first = firstOf(stage);
    stage.put('hello', 1, NEXT);
    stage.run(5_000);
    stage.loads = [{ revision: first.id, inFlight: 0, queued: 1 }];
    stage.run(100);
    stage.loads = [{ revision: first.id, inFlight: 1, queued: 0 }];
    stage.run(1_000);
    const before = stage.leader.sandboxes().map(({ id }) => id);
    stage.failover();
    stage.run(5_000);
    expect(stage.leader.sandboxes().map(({ id }) => id)).toEqual(before);
    expect(before).toHaveLength(2);
  });

  it('serves again after a rollback, and the other one goes', () => {
    const stage = serving(2);
    stage.put('hello', 2, NEXT);
    stage.run(1_000);
    stage.route('hello', { 1: 100 });
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 2 });
  });

  it('is not withdrawn while it has a tag, and is idle like any other without its minimum', () => {
    const stage = serving(0);
    stage.put('tagged', 1, {}, 100, 'stable');
    stage.run(1_000);
    stage.put('tagged', 1, NEXT);
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 1, 2: 1 });
    stage.run(200_000);
    expect(scales(stage)).toEqual({ 2: 1 });
  });
});

it('a deleted function leaves nothing of any revision', () => {
  const stage = serving(2);
  stage.put('hello', 1, NEXT, 50);
  stage.run(1_000);
  stage.delete('hello');
  stage.run(1_000);
  expect(stage.leader.sandboxes()).toEqual([]);
});
