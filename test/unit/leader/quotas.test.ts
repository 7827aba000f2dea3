/** The sandboxes of a prefix stay within its quota, and its functions share it. */
import { expect, it } from 'vitest';
import type { RevisionLoad } from '../../../src/core/model/messages/data-plane-report.ts';
import type { QuotaLimits } from '../../../src/core/model/cluster/quota.ts';
import type { SpecParts } from '../../fixtures/functions.ts';
import { NEXT, ROOMY, scales } from './serving.ts';
import { Stage, SUSPICION_MS, type Deployed } from './stage.ts';

type Load = Omit<RevisionLoad, 'revision'>;

const FLOOD: Load = { inFlight: 0, queued: 40 };
const BACKLOG: Load = { ...FLOOD, calls: 40, queuedCalls: 40 };

function stageWith(limits: QuotaLimits): Stage {
  const stage = new Stage().reconstructed();
  stage.worker('w1', ROOMY);
  stage.quota('a-', limits);
  return stage;
}

function report(stage: Stage, { revision }: Deployed, load: Load): void {
  stage.loads = [...stage.loads.filter((other) => other.revision !== revision), { revision, ...load }];
}

/** Deploys a function, and gives it this load for a second. */
function loaded(stage: Stage, name: string, load: Load, more: SpecParts = {}): Deployed {
  const scaling = { min: 0, max: 0, stableWindowMs: 60_000, ...more.scaling };
  const deployed = stage.put(name, 0, { routing: { concurrency: 1 }, ...more, scaling });
  report(stage, deployed, load);
  stage.run(1_000);
  return deployed;
}

function counts(stage: Stage): Record<string, number> {
  const all: Record<string, number> = {};
  for (const row of stage.leader.sandboxes()) all[row.function] = (all[row.function] ?? 0) + 1;
  return all;
}

const commands = (stage: Stage, kind: string): number =>
  stage.commands.filter((command) => command.split(' ')[1] === kind).length;

/** Runs for this long. @returns the highest number of sandboxes */
function peak(stage: Stage, ms: number): number {
  let most = 0;
  for (const endMs = stage.nowMs + ms; stage.nowMs < endMs; stage.run(1))
    most = Math.max(most, stage.leader.sandboxes().length);
  return most;
}

it.each<[QuotaLimits, string]>([
  [{ sandboxes: 3 }, 'sandboxes: 3 of 3 in use'],
  [{ memoryMiB: 1_000 }, 'memory: 768Mi of 1000Mi in use'],
  [{ cpuMillis: 1_500 }, 'cpu: 1.5 of 1.5 in use'],
])('%j limits its prefix and no other, and the reason has the figures', (limits, figures) => {
  const stage = stageWith(limits);
  const sized = { sandbox: { resources: { cpuMillis: 500, memoryMiB: 256 } }, scaling: { max: 5 } };
  loaded(stage, 'a-1', FLOOD, sized);
  loaded(stage, 'b-1', FLOOD, sized);
  expect(counts(stage)).toEqual({ 'a-1': 3, 'b-1': 5 });
  expect(stage.reason()).toContain(`the quota of a- has no room for 2 more (${figures})`);
  expect(stage.leader.quota('a-')?.waiting).toEqual(['a-1']);
  stage.quota('a-', undefined);
  stage.run(100);
  expect([counts(stage)['a-1'], stage.leader.reachedQuotas()]).toEqual([5, []]);
});

it('reports the exhausted resource after another limit was raised', () => {
  const stage = stageWith({ sandboxes: 2, memoryMiB: 512 });
  loaded(stage, 'a-1', FLOOD, { sandbox: { resources: { cpuMillis: 0, memoryMiB: 256 } } });
  expect(stage.leader.reachedQuotas()).toEqual([{ prefix: 'a-', resource: 'sandboxes' }]);
  stage.quota('a-', { sandboxes: 10, memoryMiB: 512 });
  stage.run(100);
  expect(stage.leader.reachedQuotas()).toEqual([{ prefix: 'a-', resource: 'memoryMiB' }]);
});

it('a function is within every quota whose prefix it has', () => {
  const stage = stageWith({ sandboxes: 6 });
  stage.quota('a-eu-', { sandboxes: 2 });
  loaded(stage, 'a-us-1', FLOOD);
  loaded(stage, 'a-eu-1', FLOOD);
  stage.run(10_000);
  expect(counts(stage)).toEqual({ 'a-eu-1': 2, 'a-us-1': 4 });
});

it.each<[string, Load, SpecParts]>([
  ['floods of requests', FLOOD, {}],
  ['backlogs', BACKLOG, {}],
  ['functions that queue no request', { inFlight: 40, queued: 0 }, { routing: { concurrency: 0 } }],
])('three %s settle at equal shares, and take nothing from another prefix', (_what, load, more) => {
  const stage = stageWith({ sandboxes: 6 });
  loaded(stage, 'b-1', BACKLOG, { scaling: { max: 9 } });
  for (const name of ['a-1', 'a-2', 'a-3']) loaded(stage, name, load, more);
  expect(peak(stage, 15_000)).toBe(15);
  const started = commands(stage, 'create');
  stage.run(10_000);
  expect(counts(stage)).toEqual({ 'a-1': 2, 'a-2': 2, 'a-3': 2, 'b-1': 9 });
  expect(commands(stage, 'create')).toBe(started);
});

it('an idle sandbox gives way at once, and a withdrawn one counts until its request has ended', () => {
  const stage = stageWith({ sandboxes: 1 });
  report(stage, loaded(stage, 'a-1', FLOOD, { scaling: { max: 1 } }), { inFlight: 0, queued: 0 });
  for (const { id } of stage.leader.sandboxes()) stage.inFlight.set(id, 1);
  loaded(stage, 'a-2', FLOOD);
  expect(stage.leader.sandboxes()).toMatchObject([{ function: 'a-1', state: 'withdrawing' }]);
  stage.inFlight.clear();
  stage.run(100);
  expect(counts(stage)).toEqual({ 'a-2': 1 });
});

it('more busy functions than sandboxes take turns, in the order of their wait', () => {
  const stage = stageWith({ sandboxes: 1 });
  for (const name of ['a-1', 'a-2', 'a-3']) loaded(stage, name, FLOOD);
  expect(peak(stage, 25_000)).toBe(1);
  expect(stage.published.map((id) => id.slice(0, 3))).toEqual(['a-1', 'a-2', 'a-3', 'a-1', 'a-2', 'a-3']);
});

it('a minimum takes its part from a flood, and keeps it', () => {
  const stage = stageWith({ sandboxes: 4 });
  loaded(stage, 'a-1', FLOOD);
  stage.put('a-2', 4);
  stage.run(12_000);
  expect([counts(stage), commands(stage, 'create')]).toEqual([{ 'a-2': 4 }, 8]);
});

it('a lowered quota takes from the largest holder, and from a minimum last', () => {
  const stage = stageWith({ sandboxes: 10 });
  stage.put('a-1', 3);
  loaded(stage, 'a-2', FLOOD, { scaling: { max: 2 } });
  loaded(stage, 'a-3', FLOOD);
  const after = (sandboxes: number): Record<string, number> => {
    stage.quota('a-', { sandboxes });
    stage.run(1_000);
    return counts(stage);
  };
  expect(after(7)).toEqual({ 'a-1': 3, 'a-2': 2, 'a-3': 2 });
  expect(after(2)).toEqual({ 'a-1': 2 });
  expect(after(0)).toEqual({});
});

it.each([1, 4])('a deployment replaces %i sandboxes in a full quota with one more', (sandboxes) => {
  const stage = stageWith({ sandboxes });
  const { uid } = stage.put('a-1', sandboxes);
  stage.run(1_000);
  stage.unfollowed = [uid];
  stage.put('a-1', sandboxes, NEXT);
  expect(peak(stage, 2_000)).toBe(sandboxes + 1);
  expect(scales(stage)).toEqual({ 1: sandboxes, 2: 1 });
  stage.unfollowed = [];
  stage.run(2_000);
  expect(scales(stage)).toEqual({ 2: sandboxes });
});

it('a full quota has room for one trial', () => {
  const stage = stageWith({ sandboxes: 1 });
  const { spec } = loaded(stage, 'a-1', FLOOD);
  stage.try('a-2', spec);
  stage.try('a-3', spec);
  stage.run(1_000);
  expect(stage.trials).toMatchObject([
    { ok: false, message: 'the quota of a- has no room for a trial (sandboxes: 2 of 1 in use)' },
    { ok: true },
  ]);
  expect(counts(stage)['a-1']).toBe(1);
});

it.each([3, 0])('a drain moves the sandboxes of a full quota one at a time (max %i)', (max) => {
  const stage = stageWith({ sandboxes: 3 });
  loaded(stage, 'a-1', FLOOD, { scaling: { max } });
  stage.worker('w2', ROOMY);
  stage.drain('w1');
  expect(peak(stage, 3_000)).toBeLessThanOrEqual(4);
  expect([stage.spread(), commands(stage, 'create')]).toEqual([{ w1: 0, w2: 3 }, 6]);
});

it('a new leader counts the sandboxes that it finds, and stops none before it has reconstructed its state', () => {
  const stage = stageWith({ sandboxes: 4 });
  loaded(stage, 'a-1', FLOOD, { routing: { concurrency: 0 } });
  stage.failover();
  stage.quota('a-', { sandboxes: 2 });
  stage.run(SUSPICION_MS - 100);
  expect(stage.leader.sandboxes().map(({ state }) => state)).toEqual(['ready', 'ready', 'ready', 'ready']);
  stage.reconstructed();
  expect([counts(stage), commands(stage, 'create')]).toEqual([{ 'a-1': 2 }, 4]);
});

it('until then it starts first sandboxes under a quota, and no further ones', () => {
  const stage = stageWith({ sandboxes: 4 });
  const deployed = loaded(
    stage,
    'a-1',
    { inFlight: 0, queued: 0 },
    { routing: { concurrency: 0 }, scaling: { initial: 0 } },
  );
  stage.failover();
  report(stage, deployed, FLOOD);
  stage.run(SUSPICION_MS - 100);
  expect(counts(stage)).toEqual({ 'a-1': 1 });
  stage.reconstructed();
  expect(counts(stage)).toEqual({ 'a-1': 4 });
});
