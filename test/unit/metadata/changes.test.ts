/** What becomes of a function that is deployed, routed, tagged and rolled back. Its revisions go by their numbers. */
import { beforeEach, describe, expect, it } from 'vitest';
import { returnsToEarlier } from '../../../src/core/metadata/changes.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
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
/** Number and percentage, in the order of the record. */
const traffic = (): number[][] =>
  record().routes.map(({ revision, percent }) => [numberOf(revision), percent]);
const tags = (): (readonly [string, number])[] =>
  record().tags.map(({ name, revision }) => [name, numberOf(revision)]);

/** That what `act` does changes nothing, for data planes and for whoever compares generations. */
function expectNoChange(act: () => void): void {
  const before = record();
  act();
  expect(record()).toBe(before);
}

describe('a deployment', () => {
  it('makes a revision, which has all traffic unless something else is said', () => {
    deployAll(1, 2);
    expect([kept(), traffic()]).toEqual([[1, 2], [[2, 100]]]);
  });

  it('that is the first has all traffic whatever is said', () => {
    deploy(1, { percent: 10 });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('names its revision by the index and the epoch of its command, and says when and from where it came', () => {
    state.apply(1, { kind: 'no-op' });
    apply({ ...put(FN, { epoch: 3, createdMs: 1_234 }), origin: 'ci' });
    expect(record().revisions).toMatchObject([
      { id: revisionId(2, 3), number: 1, generation: 1, createdMs: 1_234, origin: 'ci' },
    ]);
    expect(record().uid).toBe(revisionId(2, 3));
  });

  it('of what serves already changes nothing, and says so', () => {
    deployAll(1, 2);
    expectNoChange(() =>
      expect(deploy(2)).toMatchObject({ kind: 'put', generation: 2, specIndex: 2, unchanged: true }),
    );
  });

  it('of what a canary runs moves the traffic there, without another revision', () => {
    deploy(1);
    deploy(2, { percent: 10 });
    expect(deploy(2)).toMatchObject({ generation: 3, revision: 2 });
    expect([kept(), traffic()]).toEqual([[1, 2], [[2, 100]]]);
  });

  it('of what only a tag names gives that traffic, without another revision', () => {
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

  it('of what served before makes a revision again: nobody has tried that one lately', () => {
    deployAll(1, 2, 1);
    expect([kept(), traffic()]).toEqual([[1, 2, 3], [[3, 100]]]);
  });
});

describe('the traffic of a deployment', () => {
  it('is taken from the others, which keep their proportion', () => {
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
    // 30.6, 29.7 and 29.7: those that lose most by it have what rounding took.
    [{ 1: 34, 2: 33, 3: 33 }, 10, { 1: 30, 2: 30, 3: 30, 4: 10 }],
    // 33.66, 32.67 and 32.67.
    [{ 1: 34, 2: 33, 3: 33 }, 1, { 1: 33, 2: 33, 3: 33, 4: 1 }],
    // 49.5 each: the latest has the odd percent.
    [{ 1: 50, 2: 50 }, 1, { 1: 49, 2: 50, 4: 1 }],
    // 9.9 and 0.1: nobody has traffic of less than one percent.
    [{ 1: 99, 2: 1 }, 90, { 1: 10, 4: 90 }],
  ])('is rounded to whole percents that add up to 100: %o and then %i', (before, percent, after) => {
    deployAll(1, 2, 3);
    reroute({ routes: before });
    deploy(4, { percent });
    expect(Object.fromEntries(traffic())).toEqual(after);
  });

  it('that is none leaves the others as they are, and a tag is a way to call it', () => {
    deploy(1);
    deploy(2, { percent: 0, tag: 'next' });
    expect([traffic(), tags()]).toEqual([[[1, 100]], [['next', 2]]]);
  });

  it('that is none is taken from a revision that had some', () => {
    deploy(1);
    deploy(2, { percent: 20 });
    deploy(2, { percent: 0, tag: 'later' });
    expect([kept(), traffic()]).toEqual([[1, 2], [[1, 100]]]);
  });
});

describe('routes', () => {
  beforeEach(() => deployAll(1, 2, 3));

  it('are set by number; the largest comes first, and of equals the latest', () => {
    expect(reroute({ routes: { 1: 30, 2: 40, 3: 30 } })).toMatchObject({ kind: 'put', generation: 4 });
    expect(traffic()).toEqual([
      [2, 40],
      [3, 30],
      [1, 30],
    ]);
    reroute({ routes: { 1: 100, 2: 0 } });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('to a revision that is not there are refused, and change nothing', () => {
    expectNoChange(() =>
      expect(reroute({ routes: { 1: 50, 9: 50 }, tags: { stable: 1 } })).toEqual({
        kind: 'no-revision',
        number: 9,
      }),
    );
  });

  it('that are so already change nothing, and say so', () => {
    expectNoChange(() => expect(reroute({ routes: { 3: 100 } })).toMatchObject({ unchanged: true }));
  });

  it('of a function that is not there are refused', () => {
    expect(apply(route('other', { routes: 'back' }))).toEqual({ kind: 'not-found' });
  });
});

describe('a rollback', () => {
  it('gives everything to the revision that had the most traffic before, step by step', () => {
    deployAll(1, 2, 3);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[2, 100]]);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
    expectNoChange(() => expect(reroute({ routes: 'back' })).toEqual({ kind: 'no-revision', number: 0 }));
  });

  it('passes over a revision that never had the most traffic', () => {
    deployAll(5);
    deploy(6, { percent: 0 });
    deploy(7, { percent: 10 });
    deployAll(8);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('passes over a revision that was given up', () => {
    deployAll(1, 2);
    reroute({ routes: 'back' });
    deployAll(3);
    reroute({ routes: { 1: 100 } });
    deployAll(4);
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
    expectNoChange(() => expect(reroute({ routes: 'back' })).toEqual({ kind: 'no-revision', number: 0 }));
  });

  it('has somewhere to lead to, however many were deployed without traffic since', () => {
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

  it('does not begin at a revision that only a tag names', () => {
    deployAll(1, 2);
    deploy(3, { percent: 0, tag: 'next' });
    reroute({ routes: 'back' });
    expect(traffic()).toEqual([[1, 100]]);
  });

  it('leaves what was deployed, and the next deployment has a number of its own', () => {
    deployAll(1, 2);
    reroute({ routes: 'back' });
    deploy(3);
    expect([kept(), traffic()]).toEqual([[1, 2, 3], [[3, 100]]]);
  });
});

describe('a tag', () => {
  beforeEach(() => deployAll(1, 2));

  it('names one revision, and is moved by whoever sets it again', () => {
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

  it('is taken away by number 0; one that is not there changes nothing', () => {
    reroute({ tags: { a: 1, b: 2 } });
    reroute({ tags: { a: 0 } });
    expect([tags(), traffic()]).toEqual([[['b', 2]], [[2, 100]]]);
    expectNoChange(() => expect(reroute({ tags: { a: 0 } })).toMatchObject({ unchanged: true }));
  });

  it('of a revision that is not there is refused, and changes nothing', () => {
    expectNoChange(() =>
      expect(reroute({ tags: { a: 1, b: 9 } })).toEqual({ kind: 'no-revision', number: 9 }),
    );
  });

  it('beyond the bound is refused: each keeps a revision for ever', () => {
    const most = Object.fromEntries(Array.from({ length: limits.tags }, (_, i) => [`t${i}`, 1]));
    expect(reroute({ tags: most })).toMatchObject({ kind: 'put' });
    expectNoChange(() => {
      expect(reroute({ tags: { another: 1 } })).toEqual({ kind: 'too-many-tags' });
      expect(deploy(3, { tag: 'another' })).toEqual({ kind: 'too-many-tags' });
    });
    expect(reroute({ tags: { another: 1, t0: 0 } })).toMatchObject({ kind: 'put' });
  });

  it('is set by deploying what serves already', () => {
    expect(deploy(2, { tag: 'stable' })).toMatchObject({ generation: 3, revision: 2 });
    expect([kept(), tags()]).toEqual([[1, 2], [['stable', 2]]]);
  });
});

describe('revisions that are kept', () => {
  it('are the last ones, and all with traffic or a tag', () => {
    deployAll(1, 2, 3);
    reroute({ routes: { 3: 90, 1: 10 }, tags: { second: 2 } });
    for (const version of [4, 5, 6, 7]) deploy(version, { keep: 2, percent: 1 });
    expect(kept(), 'all have traffic or a tag').toEqual([1, 2, 3, 4, 5, 6, 7]);
    reroute({ routes: { 3: 100 } });
    expect(kept(), 'until the next deployment').toHaveLength(7);
    deploy(8, { keep: 2, percent: 10 });
    expect(kept()).toEqual([2, 3, 7, 8]);
  });

  it('are as many as the leader says that proposed the deployment', () => {
    for (let version = 1; version <= 9; version++) deploy(version, { keep: 5 });
    expect(kept()).toEqual([5, 6, 7, 8, 9]);
    deploy(10, { keep: 2 });
    expect(kept()).toEqual([9, 10]);
  });
});

describe('the generation', () => {
  it('rises by one with each change of revisions, routes and tags, and guards them all', () => {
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
    expect(deployOfFormat1({ version: 1 }), 'also by what it was').toEqual({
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

  it('is followed by revisions that go on counting', () => {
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

  it('has the specification that a deployment of today would have', () => {
    deployOfFormat1({ version: 1 });
    expectNoChange(() => expect(deploy(1)).toMatchObject({ unchanged: true }));
  });
});
