/** On full workers, busy sandboxes make room for a request that waits. */
import { expect, it } from 'vitest';
import type { RevisionLoad } from '../../../src/core/model/messages/data-plane-report.ts';
import type { SpecParts } from '../../fixtures/functions.ts';
import { Stage, type Deployed } from './stage.ts';

type Load = Omit<RevisionLoad, 'revision'>;

const backlog = (running: number): Load => ({
  inFlight: running,
  queued: 50,
  calls: running + 50,
  queuedCalls: 50,
});
const requests = (inFlight: number, queued: number): Load => ({ inFlight, queued });
const sized = (memoryMiB: number): SpecParts => ({ sandbox: { resources: { cpuMillis: 1, memoryMiB } } });

function stageWith(capacity: { sandboxes?: number; memoryMiB?: number }): Stage {
  const stage = new Stage().reconstructed();
  stage.worker('w1', { capacity });
  return stage;
}

function report(stage: Stage, { revision }: Deployed, load: Load): void {
  stage.loads = [...stage.loads.filter((other) => other.revision !== revision), { revision, ...load }];
}

/** Deploys a function with one slot per sandbox, and gives it this load for a second. */
function loaded(stage: Stage, name: string, load: Load, more: SpecParts = {}): Deployed {
  const scaling = { min: 0, max: 0, stableWindowMs: 60_000, ...more.scaling };
  const deployed = stage.put(name, 0, { ...more, routing: { concurrency: 1 }, scaling });
  report(stage, deployed, load);
  stage.run(1_000);
  return deployed;
}

function ready(stage: Stage): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const row of stage.leader.sandboxes())
    if (row.state === 'ready') counts[row.function] = (counts[row.function] ?? 0) + 1;
  return counts;
}

const starts = (stage: Stage): number =>
  stage.commands.filter((command) => command.includes('create')).length;

function occupyAll(stage: Stage): void {
  for (const { id } of stage.leader.sandboxes()) stage.inFlight.set(id, 1);
}

it('a backlog gives one sandbox, and does not take it back while the function is in light use', () => {
  const stage = stageWith({ sandboxes: 4 });
  loaded(stage, 'batch', backlog(4));
  const web = loaded(stage, 'web', requests(0, 1));
  expect(ready(stage)).toEqual({ batch: 3, web: 1 });
  for (let i = 0; i < 3; i++) {
    report(stage, web, requests(0, 0));
    stage.run(10_000);
    report(stage, web, requests(1, 0));
    stage.run(100);
  }
  expect(starts(stage)).toBe(5);
});

it('a backlog gives way before a larger function with synchronous load, down to its last sandbox', () => {
  const stage = stageWith({ sandboxes: 8 });
  loaded(stage, 'shop', requests(5, 0), { scaling: { max: 5 } });
  loaded(stage, 'batch', backlog(3));
  loaded(stage, 'x', requests(0, 1), { scaling: { max: 1 } });
  loaded(stage, 'y', requests(0, 1), { scaling: { max: 1 } });
  expect(ready(stage)).toEqual({ shop: 5, batch: 1, x: 1, y: 1 });
  loaded(stage, 'z', requests(0, 1), { scaling: { max: 1 } });
  expect(ready(stage)).toEqual({ shop: 4, batch: 1, x: 1, y: 1, z: 1 });
});

it('two floods of requests, or backlogs that are reported as requests, settle at equal shares', () => {
  const stage = stageWith({ sandboxes: 7 });
  loaded(stage, 'a', requests(7, 50));
  loaded(stage, 'b', requests(0, 50));
  stage.run(20_000);
  expect(ready(stage)).toEqual({ a: 4, b: 3 });
  expect(starts(stage)).toBe(10);
});

it('asynchronous calls take a first sandbox, and no more', () => {
  const stage = stageWith({ sandboxes: 6 });
  loaded(stage, 'a', backlog(6));
  loaded(stage, 'b', backlog(0));
  stage.run(10_000);
  expect(ready(stage)).toEqual({ a: 5, b: 1 });
});

it('two backlogs take nothing from each other for requests that their own sandboxes can serve', () => {
  const stage = stageWith({ sandboxes: 4 });
  const mixed = { ...backlog(2), queued: 51 };
  const a = loaded(stage, 'a', { inFlight: 2, queued: 0, calls: 2, queuedCalls: 0 });
  loaded(stage, 'b', mixed);
  report(stage, a, mixed);
  stage.run(10_000);
  expect(starts(stage)).toBe(4);
});

it('a backlog gives way to a minimum and to a deployment, for which no request waits', () => {
  const stage = stageWith({ sandboxes: 5 });
  loaded(stage, 'batch', backlog(5));
  const web = loaded(stage, 'web', requests(0, 1), { scaling: { max: 1 } });
  report(stage, web, requests(1, 0));
  loaded(stage, 'warm', requests(0, 0), { scaling: { min: 2 } });
  expect(ready(stage)).toEqual({ batch: 2, web: 1, warm: 2 });
  const next = loaded(stage, 'web', requests(0, 0), { ...sized(96), scaling: { max: 1 } });
  expect(stage.leader.sandboxes().filter(({ revision }) => revision === next.revision)).toMatchObject([
    { state: 'ready' },
  ]);
  expect(ready(stage)).toMatchObject({ warm: 2 });
});

it('a minimum takes no sandbox from synchronous requests', () => {
  const stage = stageWith({ sandboxes: 3 });
  loaded(stage, 'shop', requests(3, 0));
  loaded(stage, 'warm', requests(0, 0), { scaling: { min: 1 } });
  expect(ready(stage)).toEqual({ shop: 3 });
});

it('a function keeps its minimum, and its only sandbox', () => {
  const stage = stageWith({ sandboxes: 3 });
  loaded(stage, 'single', backlog(1), { scaling: { max: 1 } });
  loaded(stage, 'kept', backlog(2), { scaling: { min: 2 } });
  loaded(stage, 'web', requests(0, 1));
  stage.run(5_000);
  expect(ready(stage)).toEqual({ single: 1, kept: 2 });
});

it('a call finishes first; if it is long, another sandbox goes, and the giver gets the rest back', () => {
  const stage = stageWith({ sandboxes: 4 });
  loaded(stage, 'batch', backlog(4));
  occupyAll(stage);
  const web = loaded(stage, 'web', requests(0, 1));
  expect(ready(stage)).toEqual({ batch: 3 });
  const first = stage.leader.sandboxes().find(({ state }) => state === 'withdrawing');
  stage.run(1_000);
  expect(ready(stage)).toEqual({ batch: 2 });
  expect(stage.commands.filter((command) => !command.includes('create'))).toEqual([]);
  for (const id of stage.inFlight.keys()) if (id !== first?.id) stage.inFlight.delete(id);
  stage.run(100);
  expect(ready(stage)).toEqual({ batch: 2, web: 1 });
  report(stage, web, requests(1, 0));
  stage.inFlight.clear();
  stage.run(1_000);
  expect(ready(stage)).toEqual({ batch: 3, web: 1 });
});

it('the memory of several sandboxes is kept for a large function until the last has exited', () => {
  const stage = stageWith({ memoryMiB: 256 });
  loaded(stage, 'batch', backlog(4), sized(64));
  loaded(stage, 'huge', requests(0, 1), sized(256));
  expect(ready(stage)).toEqual({ batch: 4 });
  occupyAll(stage);
  loaded(stage, 'large', requests(0, 1), sized(192));
  for (const { id, state } of stage.leader.sandboxes()) {
    if (state !== 'withdrawing') continue;
    expect(ready(stage)).toEqual({ batch: 1 });
    stage.inFlight.delete(id);
    stage.run(1_000);
  }
  expect(ready(stage)).toEqual({ batch: 1, large: 1 });
  expect(starts(stage)).toBe(5);
});

it.each(['leaves', 'is deleted'])('the room goes back if the caller or the function %s', (how) => {
  const stage = stageWith({ memoryMiB: 256 });
  loaded(stage, 'batch', backlog(4), sized(64));
  occupyAll(stage);
  const large = loaded(stage, 'large', requests(0, 1), sized(192));
  if (how === 'leaves') report(stage, large, requests(0, 0));
  else stage.delete('large');
  const withdrawn = stage.leader.sandboxes().filter(({ state }) => state === 'withdrawing');
  for (const { id } of withdrawn.slice(0, 1)) stage.inFlight.delete(id);
  stage.run(1_000);
  expect(ready(stage)).toEqual({ batch: 2 });
});

it('sandboxes go only from a worker that matches the selector', () => {
  const stage = stageWith({ sandboxes: 3 });
  const selector = [{ name: 'zone', value: 'b' }];
  stage.worker('w2', { capacity: { sandboxes: 1 }, labels: selector });
  loaded(stage, 'batch', backlog(4));
  loaded(stage, 'web', requests(0, 1), { scaling: { selector } });
  expect(ready(stage)).toEqual({ batch: 3, web: 1 });
  expect(starts(stage)).toBe(5);
});

it('nothing goes before a new leader has reconstructed its state', () => {
  const stage = stageWith({ sandboxes: 2 });
  loaded(stage, 'batch', backlog(2));
  const web = loaded(stage, 'web', requests(0, 0));
  stage.failover();
  report(stage, web, requests(0, 1));
  for (; !stage.leader.isReconstructed; stage.run(25))
    expect(stage.leader.sandboxes().filter(({ state }) => state === 'ready')).toHaveLength(2);
  stage.run(5_000);
  expect(ready(stage)).toEqual({ batch: 1, web: 1 });
});
