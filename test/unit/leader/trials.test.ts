/** A new specification is tried before it counts: whoever deploys hears at once what became of that. */
import { assert, expect, it } from 'vitest';
import { FULL_HOST } from '../../../src/core/model/messages/exit.ts';
import { QUEUED } from '../../../src/core/model/sandbox.ts';
import { Stage } from './stage.ts';

/** A trial that has begun on the only worker, and goes on. */
function trying(): Stage {
  const stage = new Stage().reconstructed();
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
  const stage = new Stage().reconstructed();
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
  const stage = new Stage().reconstructed();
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

it.each([
  ['the reservation of its minimum does not fit twice', 600, undefined, 1],
  ['neither its reservation nor its measured size fits twice', 600, 1_400, 0],
  ['it has no jail, and its measured size does not fit twice', 64, 1_400, 0],
])('a trial fails with a hint, and nothing starts or stops, if %s', (_, memoryMiB, usedMiB, min) => {
  const stage = new Stage().reconstructed();
  const { core } = stage.worker('w1');
  const sandbox = { resources: { cpuMillis: 50, memoryMiB }, memoryLimitMiB: 2_000 };
  const { spec } = stage.put('model', 0, {
    sandbox,
    scaling: { min, initial: 1, stableWindowMs: 60_000, scaleToZeroGraceMs: 30_000 },
  });
  stage.run(500);
  const host = { totalMiB: 2_000, availableMiB: 500, sandboxesMiB: 1_400 };
  if (usedMiB !== undefined)
    for (const id of core.sandboxes.keys()) core.onReading({ sandbox: { id, usedMiB }, host }, stage.nowMs);
  stage.run(500);
  stage.try('model', spec);
  stage.run(500);
  expect(stage.trials).toMatchObject([
    { reason: 'failed', message: expect.stringContaining('--stop-first') as unknown },
  ]);
  expect(stage.commands).toHaveLength(1);
});

it.each([
  ['a new function', 'new', false, ''],
  ['a function with stopFirst', 'hello', true, ''],
  ['any other function', 'hello', false, ', or stop the old revision first with --stop-first'],
])('kills on a full host fail the trial of %s with the advice to repeat', (_, name, stopFirst, more) => {
  const stage = new Stage().reconstructed();
  const staged = stage.worker('w1');
  staged.starts = 'never';
  stage.try(name, stage.put('hello', 0, { routing: { stopFirst } }).spec);
  for (let kills = 0; kills < 10; kills++) {
    stage.run(500);
    for (const id of [...staged.core.sandboxes.keys()])
      staged.core.onGone(id, FULL_HOST.reason, '', FULL_HOST.exit);
  }
  const hint = 'the host was full, so repeating the command may succeed; otherwise add memory';
  expect(stage.trials).toMatchObject([{ reason: 'failed', message: `${FULL_HOST.reason}; ${hint}${more}` }]);
});

it('a trial that is killed beside another start, which then takes its room, fails with that advice', () => {
  const stage = new Stage().reconstructed();
  const staged = stage.worker('w1');
  const sandbox = { resources: { cpuMillis: 50, memoryMiB: 400 } };
  const { spec } = stage.put('model', 1, { sandbox });
  stage.run(500);
  staged.starts = 'never';
  stage.try('model', spec);
  stage.put('neighbour', 2, { sandbox: { resources: { cpuMillis: 50, memoryMiB: 200 } } });
  stage.run(500);
  const [, trial] = staged.core.sandboxes.keys();
  assert(trial);
  staged.core.onGone(trial, FULL_HOST.reason, '', FULL_HOST.exit);
  stage.run(500);
  stage.catchUp(staged);
  stage.run(500);
  expect(stage.trials).toMatchObject([
    { message: expect.stringMatching(/the host was full, so repeating .* --stop-first/) as unknown },
  ]);
});
