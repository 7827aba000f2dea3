/**
 * Specifies how deployments, changes of traffic, tags and rollbacks change a function's replicated record
 * (src/core/metadata/changes.ts). The tests name revisions by their numbers.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { returnsToEarlier } from '../../../src/core/metadata/changes.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { CAPABILITIES, CURRENT_VERSION } from '../../../src/core/model/capabilities.ts';
import type { FunctionRecord } from '../../../src/core/model/function.ts';
import type { MetadataOutcome, PutFunction, RouteFunction } from '../../../src/core/model/metadata.ts';
import { functionName, revisionId, type RevisionId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { decodeMetadataCommand, encodeMetadataCommand } from '../../../src/wire/metadata-codec.ts';
import {
  put,
  putOfFormat1,
  route,
  type Mutation,
  type PutOptions,
  type RouteOptions,
  type VersionOptions,
} from './commands.ts';

const FN = 'fn';

let state: MetadataState;
beforeEach(() => {
  state = new MetadataState();
});

const apply = (command: Mutation): MetadataOutcome | undefined =>
  state.apply(state.appliedIndex + 1, command).outcome;
const deploy = (version: number, options: PutOptions = {}): MetadataOutcome | undefined =>
  apply(put(FN, { version, ...options }));
const reroute = (options: RouteOptions): MetadataOutcome | undefined => apply(route(FN, options));
const deployAll = (...versions: readonly number[]): void => versions.forEach((version) => deploy(version));

function record(): FunctionRecord {
  const found = state.get(functionName(FN));
  if (found === undefined) throw new Error('nothing was deployed');
  return found;
}
const numberOf = (id: RevisionId): number => record().revisions.find((one) => one.id === id)?.number ?? 0;
const kept = (): number[] => record().revisions.map(({ number }) => number);
/** Returns the revision number and the percentage of each route, in the order of the record. */
const traffic = (): number[][] =>
  record().routes.map(({ revision, percent }) => [numberOf(revision), percent]);
const tags = (): (readonly [string, number])[] =>
  record().tags.map(({ name, revision }) => [name, numberOf(revision)]);

/** Expects that `act` leaves the function's record, and so its generation, unchanged. */
function expectNoChange(act: () => void): void {
  const before = record();
  act();
  expect(record()).toBe(before);
}

describe('a deployment', () => {
  it('creates a revision, which gets all traffic by default', () => {
    deployAll(1, 2);
    expect([kept(), traffic()]).toEqual([[1, 2], [[2, 100]]]);
  });

  it('gives the first revision all traffic, whatever percentage it requests', () => {
    deploy(1, { percent: 10 });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('derives the revision’s id from its log index and epoch, and records its time and origin', () => {
    state.apply(1, { kind: 'no-op' });
    apply({ ...put(FN, { epoch: 3, createdMs: 1_234 }), origin: 'ci' });
    expect(record().revisions).toMatchObject([
      { id: revisionId(2, 3), number: 1, generation: 1, createdMs: 1_234, origin: 'ci' },
    ]);
    expect(record().uid).toBe(revisionId(2, 3));
  });

  it('changes nothing if its specification already serves, and reports that', () => {
    deployAll(1, 2);
    expectNoChange(() =>
      expect(deploy(2)).toMatchObject({ kind: 'put', generation: 2, specIndex: 2, unchanged: true }),
    );
  });

  it('moves the traffic to a canary with the same specification, without a new revision', () => {
    deploy(1);
    deploy(2, { percent: 10 });
    expect(deploy(2)).toMatchObject({ generation: 3, revision: 2 });
    expect([kept(), traffic()]).toEqual([[1, 2], [[2, 100]]]);
  });

  it('gives traffic to a tagged revision with the same specification, without a new revision', () => {
    deploy(1);
    deploy(2, { percent: 0, tag: 'next' });
    deploy(2, { percent: 50 });
    expect([kept(), traffic()]).toEqual([
      [1, 2],
      [
        [2, 50],
        [1, 50],
      ],
    ]);
  });

  it('creates a new revision for a specification that served earlier, since that has had no recent trial', () => {
    deployAll(1, 2, 1);
    expect([kept(), traffic()]).toEqual([[1, 2, 3], [[3, 100]]]);
  });
});

describe('the traffic of a deployment', () => {
  it('is taken from the other revisions, which keep their proportions', () => {
    deploy(1);
    deploy(2, { percent: 20 });
    deploy(3, { percent: 10 });
    expect(traffic()).toEqual([
      [1, 72],
      [2, 18],
      [3, 10],
    ]);
    deploy(3, { percent: 50 });
    expect(traffic()).toEqual([
      [3, 50],
      [1, 40],
      [2, 10],
    ]);
  });

  it.each([
    // 30.6, 29.7 and 29.7: the remainder goes to the shares that rounding down reduces most.
    [{ 1: 34, 2: 33, 3: 33 }, 10, { 1: 30, 2: 30, 3: 30, 4: 10 }],
    // 33.66, 32.67 and 32.67.
    [{ 1: 34, 2: 33, 3: 33 }, 1, { 1: 33, 2: 33, 3: 33, 4: 1 }],
    // 49.5 each: the latest revision gets the odd percent.
    [{ 1: 50, 2: 50 }, 1, { 1: 49, 2: 50, 4: 1 }],
    // 9.9 and 0.1: a share below one percent is dropped.
    [{ 1: 99, 2: 1 }, 90, { 1: 10, 4: 90 }],
  ])('is rounded to whole percents that add up to 100: %o and then %i', (before, percent, after) => {
    deployAll(1, 2, 3);
    reroute({ routes: before });
    deploy(4, { percent });
    expect(Object.fromEntries(traffic())).toEqual(after);
  });

  it('may be 0, which leaves the other routes unchanged and the revision reachable by its tag', () => {
    deploy(1);
    deploy(2, { percent: 0, tag: 'next' });
    expect([traffic(), tags()]).toEqual([[[1, 100]], [['next', 2]]]);
  });

  it('may be 0 for a revision with traffic, which then loses it', () => {
    deploy(1);
    deploy(2, { percent: 20 });
    deploy(2, { percent: 0, tag: 'later' });
    expect([kept(), traffic()]).toEqual([[1, 2], [[1, 100]]]);
  });
});

describe('routes', () => {
  beforeEach(() => deployAll(1, 2, 3));

  it('are set by revision number, and sorted by share and then by the latest revision', () => {
    expect(reroute({ routes: { 1: 30, 2: 40, 3: 30 } })).toMatchObject({ kind: 'put', generation: 4 });
    expect(traffic()).toEqual([
      [2, 40],
      [3, 30],
      [1, 30],
    ]);
    reroute({ routes: { 1: 100, 2: 0 } });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('are rejected without any change if a revision does not exist', () => {
    expectNoChange(() =>
      expect(reroute({ routes: { 1: 50, 9: 50 }, tags: { stable: 1 } })).toEqual({
        kind: 'no-revision',
        number: 9,
      }),
    );
  });

  it('change nothing if they equal the current ones, and the outcome reports that', () => {
    expectNoChange(() => expect(reroute({ routes: { 3: 100 } })).toMatchObject({ unchanged: true }));
  });

  it('are rejected if the function does not exist', () => {
    expect(apply(route('other', { routes: 'back' }))).toEqual({ kind: 'not-found' });
  });
});

describe('a rollback', () => {
  it('gives all traffic to the previous main revision, one step back each time', () => {
    deployAll(1, 2, 3);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[2, 100]]);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
    expectNoChange(() => expect(reroute({ routes: 'back' })).toEqual({ kind: 'no-revision', number: 0 }));
  });

  it('skips a revision that never had the most traffic', () => {
    deployAll(5);
    deploy(6, { percent: 0 });
    deploy(7, { percent: 10 });
    deployAll(8);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('skips a revision that was rolled back', () => {
    deployAll(1, 2);
    reroute({ routes: 'back' });
    deployAll(3);
    reroute({ routes: { 1: 100 } });
    deployAll(4);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
    expectNoChange(() => expect(reroute({ routes: 'back' })).toEqual({ kind: 'no-revision', number: 0 }));
  });

  it('keeps its target, however many revisions were deployed without traffic since', () => {
    deployAll(1, 2);
    for (const version of [3, 4, 5]) deploy(version, { percent: 0, keep: 2 });
    expect(kept()).toEqual([1, 2, 4, 5]);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it.each([
    ['a deployment of a tagged revision', (): Mutation => put(FN, { version: 1 })],
    ['a change of traffic', (): Mutation => route(FN, { routes: { 1: 100 } })],
  ])('undoes %s that returned to an earlier revision', (_, change) => {
    deploy(1, { tag: 'first' });
    deployAll(2, 3);
    const command = change() as PutFunction | RouteFunction;
    expect(returnsToEarlier(record(), command)).toBe(true);
    expect(returnsToEarlier(record(), put(FN, { version: 4 }))).toBe(false);
    const reversible = { ...command, isReversible: true } as const;
    const outcome = apply(decodeMetadataCommand(encodeMetadataCommand(reversible)) as Mutation);
    expect(traffic()).toEqual([[1, 100]]);
    expect(apply(command), 'a retry under another leader is the same request').toEqual(outcome);
    for (const number of [3, 2]) {
      reroute({ routes: 'back' });
      expect(traffic()).toEqual([[number, 100]]);
    }
  });

  it('ends a canary', () => {
    deployAll(1, 2);
    deploy(3, { percent: 10 });
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[2, 100]]);
  });

  it('starts from the serving revision, not from a newer one that only has a tag', () => {
    deployAll(1, 2);
    deploy(3, { percent: 0, tag: 'next' });
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('deletes no revision, and the next deployment gets a new number', () => {
    deployAll(1, 2);
    reroute({ routes: 'back' });
    deploy(3);
    expect([kept(), traffic()]).toEqual([[1, 2, 3], [[3, 100]]]);
  });
});

describe('a rollback after a failed start', () => {
  function deployAt(clusterVersion: number, ...versions: readonly number[]): void {
    for (const version of versions) {
      state.apply(state.appliedIndex + 1, { clusterVersion, ...put(FN, { version }) });
      apply({ ...route(FN, {}), settled: { specIndex: record().specIndex, routes: record().routes } });
    }
  }
  const fail = (): unknown =>
    apply({ ...route(FN, { ifGeneration: record().generation }), outcome: 'failed' });
  const choose = (routes: Record<number, number>): unknown =>
    apply({ ...route(FN, { routes }), isReversible: true });
  /** Returns the revisions to which repeated rollbacks lead. */
  function targets(): number[] {
    const numbers = [];
    while (reroute({ routes: 'back' })?.kind === 'put') numbers.push(traffic()[0]?.[0] ?? 0);
    return numbers;
  }

  it.each([
    ['a deployment', () => deploy(9), [3, 2, 1]],
    ['a change of traffic', () => choose({ 1: 100 }), [3, 2]],
    ['a return to the revision that serves', () => choose({ 3: 100 }), [2, 1]],
  ])('skips a failed deployment that %s has replaced', (_, replace, expected) => {
    deployAt(CURRENT_VERSION, 1, 2, 3);
    deploy(4);
    fail();
    replace();
    expect(targets()).toEqual(expected);
  });

  it('returns to the revision that served after a failed rollback', () => {
    deployAt(CURRENT_VERSION, 1, 2);
    reroute({ routes: 'back' });
    fail();
    deploy(3);
    expect(targets()).toEqual([2]);
  });

  it('goes further back if the rollback before it has failed', () => {
    deployAt(CURRENT_VERSION, 1, 2, 3);
    reroute({ routes: 'back' });
    fail();
    expect(targets()).toEqual([1]);
  });

  it('does not choose the failed main revision of a split', () => {
    deployAt(CURRENT_VERSION, 1, 2);
    choose({ 1: 60, 2: 40 });
    fail();
    expect(targets()).toEqual([2]);
  });

  it('chooses the failed revision in a log of 0.12, which must replay as it was applied', () => {
    deployAt(CAPABILITIES.servedRollbacks - 1, 1);
    deploy(2);
    fail();
    deploy(3);
    expect(targets()).toEqual([2, 1]);
  });
});

describe('a tag', () => {
  beforeEach(() => deployAll(1, 2));

  it('names one revision, and moves when it is set again', () => {
    deploy(3, { tag: 'stable' });
    reroute({ tags: { old: 1 } });
    expect(tags()).toEqual([
      ['old', 1],
      ['stable', 3],
    ]);
    deploy(4, { tag: 'stable' });
    reroute({ tags: { old: 2 } });
    expect(tags()).toEqual([
      ['old', 2],
      ['stable', 4],
    ]);
  });

  it('is removed by the number 0, which changes nothing if the tag does not exist', () => {
    reroute({ tags: { a: 1, b: 2 } });
    reroute({ tags: { a: 0 } });
    expect([tags(), traffic()]).toEqual([[['b', 2]], [[2, 100]]]);
    expectNoChange(() => expect(reroute({ tags: { a: 0 } })).toMatchObject({ unchanged: true }));
  });

  it('is rejected without any change if its revision does not exist', () => {
    expectNoChange(() =>
      expect(reroute({ tags: { a: 1, b: 9 } })).toEqual({ kind: 'no-revision', number: 9 }),
    );
  });

  it('is rejected beyond the limit of tags, because each tag retains a revision', () => {
    const most = Object.fromEntries(Array.from({ length: limits.tags }, (_, i) => [`t${i}`, 1]));
    expect(reroute({ tags: most })).toMatchObject({ kind: 'put' });
    expectNoChange(() => {
      expect(reroute({ tags: { another: 1 } })).toEqual({ kind: 'too-many-tags' });
      expect(deploy(3, { tag: 'another' })).toEqual({ kind: 'too-many-tags' });
    });
    expect(reroute({ tags: { another: 1, t0: 0 } })).toMatchObject({ kind: 'put' });
  });

  it('can be set by deploying the serving specification again', () => {
    expect(deploy(2, { tag: 'stable' })).toMatchObject({ generation: 3, revision: 2 });
    expect([kept(), tags()]).toEqual([[1, 2], [['stable', 2]]]);
  });
});

describe('the retained revisions', () => {
  it('are the latest ones, and all with traffic or a tag', () => {
    deployAll(1, 2, 3);
    reroute({ routes: { 3: 90, 1: 10 }, tags: { second: 2 } });
    for (const version of [4, 5, 6, 7]) deploy(version, { keep: 2, percent: 1 });
    expect(kept(), 'all have traffic or a tag').toEqual([1, 2, 3, 4, 5, 6, 7]);
    reroute({ routes: { 3: 100 } });
    expect(kept(), 'until the next deployment').toHaveLength(7);
    deploy(8, { keep: 2, percent: 10 });
    expect(kept()).toEqual([2, 3, 7, 8]);
  });

  it('are limited by the number in the latest deployment’s command', () => {
    for (let version = 1; version <= 9; version++) deploy(version, { keep: 5 });
    expect(kept()).toEqual([5, 6, 7, 8, 9]);
    deploy(10, { keep: 2 });
    expect(kept()).toEqual([9, 10]);
  });
});

describe('the generation', () => {
  it('rises by one with each change of revisions, routes or tags, and is a precondition for each', () => {
    deployAll(1, 2);
    reroute({ routes: 'back', ifGeneration: 2 });
    reroute({ tags: { stable: 1 }, ifGeneration: 3 });
    expect(record().generation).toBe(4);
    expectNoChange(() => {
      const mismatch = { kind: 'generation-mismatch', generation: 4 };
      expect(reroute({ routes: { 2: 100 }, ifGeneration: 3 })).toEqual(mismatch);
      expect(deploy(3, { ifGeneration: 3 })).toEqual(mismatch);
    });
    deploy(3, { ifGeneration: 4 });
    expect(record().revisions.map(({ generation }) => generation)).toEqual([1, 2, 5]);
  });
});

describe('a command of format 1', () => {
  const deployOfFormat1 = (options: VersionOptions): MetadataOutcome | undefined =>
    apply(putOfFormat1(FN, options));

  it('replaces the only revision, whose number is the generation', () => {
    deployOfFormat1({ version: 1 });
    expect(deployOfFormat1({ version: 1 }), 'even with the same specification').toEqual({
      kind: 'put',
      uid: 1,
      generation: 2,
      specIndex: 2,
    });
    expect([kept(), traffic()]).toEqual([[2], [[2, 100]]]);
    expect(record()).toMatchObject({
      uid: 1,
      revisions: [{ id: 2, generation: 2, createdMs: 0, origin: '' }],
    });
  });

  it('is followed by revisions whose numbers continue from its own', () => {
    deployOfFormat1({ version: 1 });
    deployOfFormat1({ version: 2 });
    deploy(3, { percent: 10 });
    expect([kept(), traffic()]).toEqual([
      [2, 3],
      [
        [2, 90],
        [3, 10],
      ],
    ]);
    expectNoChange(() => expect(deploy(3, { percent: 10 })).toMatchObject({ unchanged: true }));
  });

  it('stores the same specification as a current deployment', () => {
    deployOfFormat1({ version: 1 });
    expectNoChange(() => expect(deploy(1)).toMatchObject({ unchanged: true }));
  });
});
