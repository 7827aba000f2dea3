/**
 * Specifies a canary deployment in the replicated state: how the leader's verdicts on its steps, and users'
 * changes meanwhile, affect the traffic and the canary's state.
 */
import { beforeEach, expect, it } from 'vitest';
import { trafficOf } from '../../../src/api/resources/views/function-views.ts';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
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

it.each<[string, object, string, () => void]>([
  ['a pass of the last step', { 2: 100 }, 'completed', () => judge(true)],
  ['a failed step', { 1: 100 }, 'rolled-back', () => judge(false)],
  ['a verdict on another revision', { 1: 50, 2: 50 }, 'running', () => judge(false, 1)],
  ['a rollback', { 1: 100 }, 'canceled', () => route({ routes: 'back' })],
  [
    'the same split by hand',
    { 1: 50, 2: 50 },
    'canceled',
    () => route({ routes: [1, 2].map((number) => ({ number, percent: 50 })) }),
  ],
  ['a promotion by hand', { 2: 100 }, 'completed', () => route({ routes: [{ number: 2, percent: 100 }] })],
  ['a tag', { 1: 50, 2: 50 }, 'running', () => route({ tags: [{ name: 'next', number: 2 }] })],
  ['the same deployment again', { 1: 50, 2: 50 }, 'running', () => deploy('2', CANARY)],
  ['its deployment without steps', { 2: 100 }, 'completed', () => deploy('2')],
  ['a deployment without traffic', { 1: 50, 2: 50 }, 'running', () => deploy('3', { percent: 0 })],
  ['a deployment with a share', { 1: 80, 3: 20 }, 'canceled', () => deploy('3', { percent: 20 })],
  ['a deployment', { 3: 100 }, 'canceled', () => deploy('3')],
  ['another canary', { 1: 90, 3: 10 }, 'running', () => deploy('3', CANARY)],
  ['a deployment of the baseline as a canary', { 1: 100 }, 'canceled', () => deploy('1', CANARY)],
])('after %s, the traffic is %j and the canary is %s', (_what, traffic, canaryState, change) => {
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

it('a snapshot includes the canary, but a backup gives all traffic to its baseline', () => {
  const { functions } = codec.decodeMetadataSnapshot(codec.encodeMetadataSnapshot(state.snapshot()));
  expect(functions).toEqual([record()]);
  expect([...state.backup()].at(-1)).toMatchObject({
    completes: { routes: [{ number: 1, percent: 100 }], previous: [] },
  });
});
