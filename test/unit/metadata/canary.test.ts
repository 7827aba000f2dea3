/** A canary in the replicated state: the leader's verdicts, and users' changes meanwhile. */
import { beforeEach, expect, it } from 'vitest';
import { trafficOf } from '../../../src/api/resources/function-views.ts';
import { parseFunctionDocument } from '../../../src/api/resources/spec.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { FunctionRecord } from '../../../src/core/model/function.ts';
import type { ProposedCommand, PutFunction, RouteFunction } from '../../../src/core/model/metadata.ts';
import { functionName } from '../../../src/lib/ids.ts';
import * as codec from '../../../src/wire/metadata-codec.ts';

const name = functionName('shop');
const CANARY = { percent: 10, canary: { steps: [10, 50], stepMs: 1_000 } };
let state: MetadataState;

const record = (): FunctionRecord => state.get(name) as FunctionRecord;
const seen = (): unknown[] => [trafficOf(record()), record().canary?.state];
const common = () => ({
  name,
  ifGeneration: undefined,
  requestId: { base: 0, nonce: `${state.appliedIndex}` },
});

function apply(command: ProposedCommand): void {
  state.apply(state.appliedIndex + 1, codec.decodeMetadataCommand(codec.encodeMetadataCommand(command)));
}

function deploy(version: string, more: Partial<PutFunction> = {}): void {
  const { spec } = parseFunctionDocument({ name, artifact: 'a'.repeat(64), entry: 'a.js', env: { version } });
  const deployment = { epoch: 1, createdMs: 0, keep: 1 };
  apply({ kind: 'put-function', ...common(), spec, origin: '', percent: 100, tag: '', deployment, ...more });
}

const route = (more: Partial<RouteFunction>): void =>
  apply({ kind: 'route-function', ...common(), routes: 'keep', tags: [], ...more });
const judge = (hasPassed: boolean, revision = 2): void =>
  route({ verdict: { revision, hasPassed, reason: 'counts' } });

/** Revision 2 is in its second step, where it is the main revision. */
beforeEach(() => {
  state = new MetadataState();
  deploy('1', CANARY);
  expect(seen()).toEqual([{ 1: 100 }, undefined]);
  deploy('2', CANARY);
  expect(seen()).toEqual([{ 1: 90, 2: 10 }, 'running']);
  judge(true);
});

it.each<[string, () => void, object, string]>([
  ['the last step passes', () => judge(true), { 2: 100 }, 'completed'],
  ['a step fails', () => judge(false), { 1: 100 }, 'rolled-back'],
  ['a verdict on another revision', () => judge(false, 1), { 1: 50, 2: 50 }, 'running'],
  ['a rollback', () => route({ routes: 'back' }), { 1: 100 }, 'canceled'],
  [
    'the same split by hand',
    () => route({ routes: [1, 2].map((number) => ({ number, percent: 50 })) }),
    { 1: 50, 2: 50 },
    'canceled',
  ],
  ['a promotion by hand', () => route({ routes: [{ number: 2, percent: 100 }] }), { 2: 100 }, 'completed'],
  ['a tag', () => route({ tags: [{ name: 'next', number: 2 }] }), { 1: 50, 2: 50 }, 'running'],
  ['the same deployment again', () => deploy('2', CANARY), { 1: 50, 2: 50 }, 'running'],
  ['its deployment without steps', () => deploy('2'), { 2: 100 }, 'completed'],
  ['a deployment without traffic', () => deploy('3', { percent: 0 }), { 1: 50, 2: 50 }, 'running'],
  ['a deployment with a share', () => deploy('3', { percent: 20 }), { 1: 80, 3: 20 }, 'canceled'],
  ['a deployment', () => deploy('3'), { 3: 100 }, 'canceled'],
  ['another canary', () => deploy('3', CANARY), { 1: 90, 3: 10 }, 'running'],
  ['the baseline as a canary', () => deploy('1', CANARY), { 1: 100 }, 'canceled'],
])('%s', (_what, change, traffic, canaryState) => {
  change();
  expect(seen()).toEqual([traffic, canaryState]);
});

it.each<[string, () => void]>([
  ['it has completed', () => judge(true)],
  ['a deployment has replaced it', () => deploy('3')],
  ['a deployment has followed its failure', () => [judge(false), deploy('3')]],
])('a rollback returns to the baseline after %s', (_what, change) => {
  change();
  route({ routes: 'back' });
  expect(seen()).toEqual([{ 1: 100 }, undefined]);
});

it('a late verdict does not undo a rollback', () => {
  route({ routes: 'back' });
  judge(true);
  expect(seen()).toEqual([{ 1: 100 }, 'canceled']);
});

it('a snapshot has the canary, and a backup only its baseline’s traffic', () => {
  const { functions } = codec.decodeMetadataSnapshot(codec.encodeMetadataSnapshot(state.snapshot()));
  expect(functions).toEqual([record()]);
  expect([...state.backup()].at(-1)).toMatchObject({
    completes: { routes: [{ number: 1, percent: 100 }], previous: [] },
  });
});
