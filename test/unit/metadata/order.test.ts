/** A command never undoes one that began later and has succeeded. */
import { describe, expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { Ordered, ProposedCommand } from '../../../src/core/model/metadata.ts';
import type { LatestChoice } from '../../../src/core/model/order.ts';
import type { FunctionSettings } from '../../../src/core/model/settings.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { put, remove, route } from './commands.ts';

type Command = ProposedCommand & Ordered;

const SHOP = functionName('shop');
const EARLIER = 10;
const LATER = 20;
const CANARY = { percent: 10, canary: { steps: [10, 50], stepMs: 1_000 } };
const version = (number: number) => put(SHOP, { version: number });
const withSettings = (settings: FunctionSettings) => ({ ...version(2), settings });

function at(begunAt: number, command: ProposedCommand, isRefusable = true): Command {
  const choice = { begunAt, kind: 'deployment', token: 'ci', commit: '', wallMs: 0 } as const;
  return { ...command, order: { choice, isRefusable } };
}

/** @returns the outcome of the last command */
function apply(state: MetadataState, ...commands: Command[]): string | undefined {
  const { outcome } =
    commands
      .map((one) => state.apply(state.appliedIndex + 1, decodeMetadataCommand(encodeMetadataCommand(one))))
      .at(-1) ?? {};
  return outcome?.kind === 'put' && outcome.unchanged ? 'unchanged' : outcome?.kind;
}

/** Revision 2 serves, and revision 1 did. */
function deployed(): MetadataState {
  const state = new MetadataState();
  apply(state, at(1, version(1)), at(2, version(2)));
  return state;
}

const restored = (state: MetadataState): MetadataState =>
  MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));

describe('an earlier deployment', () => {
  it.each<[string, ProposedCommand]>([
    ['deployment', version(4)],
    ['unchanged deployment', version(2)],
    ['deployment of settings', withSettings({ compress: false })],
    ['deployment of code and access', { ...version(4), settings: { access: 'key' } }],
    ['canary', { ...version(4), ...CANARY }],
    ['rollback', route(SHOP, { routes: 'back' })],
    ['change of traffic', route(SHOP, { routes: { 1: 50, 2: 50 } })],
    ['confirmation of the traffic', route(SHOP, { routes: { 2: 100 } })],
    ['deletion', remove(SHOP)],
  ])('is refused after a later %s, also in a restored snapshot', (_title, later) => {
    const state = deployed();
    apply(state, at(LATER, later));
    const [record, copy] = [state.get(SHOP), restored(state)];
    const earlier = at(EARLIER, version(3));
    expect([apply(state, earlier), apply(copy, earlier)]).toEqual(['overtaken', 'overtaken']);
    expect(state.get(SHOP)).toBe(record);
    expect(restored(state).hash()).toBe(copy.hash());
  });

  it.each<[string, ProposedCommand]>([
    ['failed deployment', put(SHOP, { version: 4, ifGeneration: 9 })],
    ['failed rollback', route(SHOP, { routes: { 9: 100 } })],
    ['revision without traffic', put(SHOP, { version: 4, percent: 0, tag: 'next' })],
    ['change of tags', route(SHOP, { tags: { old: 1 } })],
    ['edit of access', withSettings({ access: 'key' })],
    ['deployment of another function', put('shop--pr-1')],
  ])('succeeds after a later %s', (_title, later) => {
    expect(apply(deployed(), at(LATER, later), at(EARLIER, version(3)))).toBe('put');
  });

  it('succeeds after the steps of a canary that began before it', () => {
    const step = { ...route(SHOP, {}), verdict: { revision: 3, hasPassed: true, reason: '' } };
    const state = deployed();
    expect(apply(state, at(3, { ...version(3), ...CANARY }), step)).toBe('put');
    expect(apply(state, at(EARLIER, version(4)))).toBe('put');
  });
});

describe('an overtaken command', () => {
  it.each<[string, string, ProposedCommand]>([
    ['a rollback', 'overtaken', route(SHOP, { routes: 'back' })],
    ['a deletion', 'overtaken', remove(SHOP)],
    ['a canary', 'overtaken', { ...version(3), ...CANARY }],
    ['the serving code with other settings', 'overtaken', withSettings({ compress: false })],
    ['the serving code', 'unchanged', version(2)],
    ['a rollback to the serving revision', 'unchanged', route(SHOP, { routes: { 2: 100 } })],
    ['a revision without traffic', 'put', put(SHOP, { version: 3, percent: 0 })],
    ['a deployment of another generation', 'generation-mismatch', put(SHOP, { version: 3, ifGeneration: 1 })],
  ])('that is %s ends as %s', (_title, outcome, earlier) => {
    const state = deployed();
    expect(apply(state, at(LATER, version(2)), at(EARLIER, earlier))).toBe(outcome);
    expect(state.tables.order.of(SHOP)?.choice.begunAt).toBe(LATER);
  });

  it.each([remove(SHOP), route(SHOP, { routes: 'back' })])(
    'that has lost its target is refused as overtaken',
    (later) => {
      expect(apply(deployed(), at(LATER, later), at(EARLIER, route(SHOP, { routes: 'back' })))).toBe(
        'overtaken',
      );
    },
  );

  it('is applied if its client knows no order, and the later one still overtakes others', () => {
    const state = deployed();
    expect(apply(state, at(LATER, version(3)), at(EARLIER, version(4), false))).toBe('put');
    expect(apply(state, at(EARLIER + 1, version(5)))).toBe('overtaken');
  });

  it('does not replace a function that was deleted and created again', () => {
    const state = deployed();
    expect(apply(state, at(3, remove(SHOP)), at(LATER, version(4)), at(EARLIER, version(3)))).toBe(
      'overtaken',
    );
  });
});

it('repeats the success of a request that is retried after a later command, with any place in the order', () => {
  const state = deployed();
  const request = version(3);
  apply(state, at(EARLIER, request), at(LATER, version(4)));
  expect([apply(state, at(EARLIER, request)), apply(state, at(LATER + 1, request, false))]).toEqual([
    'put',
    'put',
  ]);
  expect(state.get(SHOP)?.generation).toBe(4);
});

it('forgets the oldest deletion beyond the limit, whoever has deleted the function', () => {
  const { order } = deployed().tables;
  const row = order.of(SHOP) as LatestChoice;
  const choices = Array.from({ length: limits.orderedDeletions }, (_, i) => ({
    ...row,
    name: functionName(`f${i}`),
    isDeleted: true,
  }));
  const state = MetadataState.restore({ ...deployed().snapshot(), choices: [row, ...choices] });
  apply(state, remove(SHOP));
  const isKept = (name: string): boolean => state.tables.order.of(functionName(name)) !== undefined;
  expect(['f0', 'f1', SHOP].map(isKept)).toEqual([false, true, true]);
});
