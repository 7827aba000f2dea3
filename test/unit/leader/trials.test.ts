/** A new specification is tried before it counts: whoever deploys hears at once what became of that. */
import { expect, it } from 'vitest';
import { QUEUED } from '../../../src/core/model/sandbox.ts';
import { Stage } from './stage.ts';

/** A trial that has begun on the only worker, and goes on. */
function trying(): Stage {
  const stage = new Stage().reconciled();
  stage.worker('w1').starts = 'never';
  const { spec } = stage.put('hello', 0);
  stage.try('hello', spec);
  stage.run(100);
  return stage;
}

it('is started once more when the worker that ran it restarts, and no third time', () => {
  const stage = trying();
  expect(stage.trials).toEqual([]);
  stage.worker('w1').starts = 'never';
  stage.run(1_000);
  expect(stage.trials).toEqual([]);
  stage.worker('w1');
  expect(stage.trials).toMatchObject([{ ok: false, message: 'the worker that ran the trial is gone' }]);
});

it('succeeds where it is started the second time', () => {
  const stage = trying();
  stage.worker('w1');
  stage.run(1_000);
  expect(stage.trials).toMatchObject([{ ok: true }]);
});

it('does not time out while it waits in the queue of its worker', () => {
  const stage = new Stage().reconciled();
  const staged = stage.worker('w1');
  staged.starts = 'never';
  stage.try('hello', stage.put('hello', 0).spec);
  for (let report = 0; report < 15; report++) {
    stage.run(report === 0 ? 100 : 5_000);
    for (const { id } of staged.core.sandboxes.values()) staged.core.onProgress(id, QUEUED, stage.nowMs);
  }
  stage.catchUp(staged);
  expect(stage.trials).toMatchObject([{ ok: true }]);
  expect(stage.events).not.toContainEqual(expect.objectContaining({ event: 'pulling' }));
});

it('has the time that its image takes to arrive, as long as its worker tells how far it is', () => {
  const stage = new Stage().reconciled();
  const staged = stage.worker('w1');
  staged.starts = 'never';
  stage.try('hello', stage.put('hello', 0).spec);
  for (let seconds = 1; seconds < 120; seconds += 10) {
    stage.run(seconds === 1 ? 1_000 : 10_000);
    for (const { id } of staged.core.sandboxes.values())
      staged.core.onProgress(id, `pulling app: ${seconds} MiB`, stage.nowMs);
  }
  expect(stage.trials).toEqual([]);
  expect(stage.events.at(-1)).toMatchObject({ event: 'pulling', function: 'hello' });
  stage.catchUp(staged);
  expect(stage.trials).toMatchObject([{ ok: true }]);
});
