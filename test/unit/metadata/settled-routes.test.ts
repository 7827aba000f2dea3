/**
 * Specifies a function's settled routes: the last routes that have served. The replicated state stores them,
 * so that data planes can fall back on them while newer routes have no sandbox.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { MetadataState, type Applied } from '../../../src/core/metadata/metadata-state.ts';
import { CAPABILITIES } from '../../../src/core/model/capabilities.ts';
import { isSettled, type FunctionRecord, type RoutesOutcome } from '../../../src/core/model/function.ts';
import type { ProposedCommand, RouteFunction } from '../../../src/core/model/metadata.ts';
import { functionName } from '../../../src/lib/ids.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { put, remove, route, type PutOptions } from './commands.ts';

const VERSION = CAPABILITIES.settledRoutes;

let state: MetadataState;
let clusterVersion: number;

beforeEach(() => {
  state = new MetadataState();
  clusterVersion = VERSION;
});

function apply(command: ProposedCommand): Applied {
  const bytes = encodeMetadataCommand({ clusterVersion, ...command });
  return state.apply(state.appliedIndex + 1, decodeMetadataCommand(bytes));
}

const record = (): FunctionRecord => state.get(functionName('a')) as FunctionRecord;

function deploy(version: number, options: PutOptions = {}): FunctionRecord {
  apply(put('a', { version, ...options }));
  return record();
}

function settle({ specIndex, routes }: FunctionRecord): RouteFunction {
  return { ...route('a', {}), settled: { specIndex, routes } };
}

it('a cluster of 0.5 stores no settled routes, and after its upgrade the first replaced routes count as settled (GR2)', () => {
  clusterVersion = VERSION - 1;
  deploy(1);
  deploy(2);
  apply(route('a', { routes: 'back' }));
  const before = record();
  expect(before).not.toHaveProperty('settled');
  clusterVersion = VERSION;
  expect(deploy(3).settled).toEqual({ specIndex: 0, routes: before.routes });
});

describe('after a second deployment', () => {
  let second: FunctionRecord;

  beforeEach(() => {
    deploy(1);
    second = deploy(2);
  });

  it('settling changes the state hash and the table’s index, but nothing that clients or data planes compare', () => {
    const hash = state.hash();
    const { digest } = state.tables.functions;
    const backup = [...state.backup()];
    const command = settle(second);
    const settledRecord = { ...second, settled: command.settled };
    expect(apply(command)).toEqual({ outcome: { kind: 'done' }, settledRecord });
    expect(state.specIndex).toBe(state.appliedIndex);
    expect(state.hash()).not.toBe(hash);
    expect(state.tables.functions.digest).toBe(digest);
    expect([...state.backup()]).toEqual(backup);
  });

  it('a snapshot includes the settled routes', () => {
    apply(settle(second));
    const copy = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));
    expect(copy.list()).toEqual([record()]);
    expect(copy.hash()).toBe(state.hash());
  });

  it('routes that were replaced meanwhile still settle, unless later ones have (GR1)', () => {
    const third = deploy(3);
    deploy(4);
    apply(settle(third));
    apply(settle(second));
    expect(record().settled?.routes).toEqual(third.routes);
    expect(isSettled(record())).toBe(false);
  });

  it('a new function of the same name ignores the settling of the old one’s routes', () => {
    apply(remove('a'));
    deploy(1);
    const other = deploy(2);
    apply(settle(second));
    expect(record()).toBe(other);
  });

  it('a tag does not change whether the routes are settled', () => {
    apply(route('a', { tags: { one: 1 } }));
    expect(isSettled(record())).toBe(false);
    apply(settle(record()));
    apply(route('a', { tags: { two: 2 } }));
    expect(isSettled(record())).toBe(true);
  });

  it('a return to the settled routes must settle again, because a data plane may have left them', () => {
    apply(settle(second));
    deploy(3);
    apply(route('a', { routes: 'back' }));
    expect(record().routes).toEqual(second.routes);
    expect(isSettled(record())).toBe(false);
  });

  it('the routes after a verdict on a canary must settle too', () => {
    apply({ ...put('a', { version: 3, percent: 10 }), canary: { steps: [10], stepMs: 1_000 } });
    apply(settle(record()));
    apply({ ...route('a', {}), verdict: { revision: 3, hasPassed: false, reason: '' } });
    expect(isSettled(record())).toBe(false);
  });

  it('the revision of the settled routes is retained until other routes settle (GR1)', () => {
    const numbers = (): number[] => record().revisions.map(({ number }) => number);
    apply(settle(second));
    for (const version of [3, 4, 5]) deploy(version, { keep: 2 });
    expect(numbers()).toEqual([2, 4, 5]);
    apply(settle(record()));
    deploy(6, { keep: 2 });
    expect(numbers()).toEqual([5, 6]);
  });
});

describe('after a rollback', () => {
  let second: FunctionRecord;

  const report = (outcome: RoutesOutcome, ifGeneration = record().generation): Applied =>
    apply({ ...route('a', {}), ifGeneration, outcome });

  function rollBack(version: number): void {
    clusterVersion = version;
    deploy(1);
    second = deploy(2);
    apply(settle(second));
    apply(route('a', { routes: 'back' }));
  }

  it('a log of 0.11 has no fallback', () => {
    rollBack(CAPABILITIES.routeOutcomes - 1);
    expect(record().settled).toEqual({ specIndex: second.specIndex, routes: record().routes });
  });

  it('the replaced routes are the fallback until the rollback is confirmed (GR5)', () => {
    rollBack(CAPABILITIES.routeOutcomes);
    const { specIndex, routes } = second;
    report('confirmed', record().generation - 1);
    expect(record().settled).toEqual({ specIndex, routes, isChoice: true });
    report('confirmed');
    expect(record().settled).toEqual({ specIndex, routes: record().routes });
  });

  it('the rollback’s failure survives a tag and a snapshot, and is cleared by new routes (GR6)', () => {
    rollBack(CAPABILITIES.routeOutcomes);
    report('failed');
    apply(route('a', { tags: { one: 1 } }));
    const copy = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));
    expect(copy.list()).toMatchObject([{ settled: { isChoice: true, hasFailed: true } }]);
    expect(copy.hash()).toBe(state.hash());
    expect(deploy(3).settled).toEqual({ specIndex: second.specIndex, routes: second.routes });
  });
});
