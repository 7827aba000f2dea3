/**
 * What a data plane knows of functions: by name, by address, and after `recover --force`, which may have made
 * the log shorter.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { SpecReplica, type SpecUpdate } from '../../../src/core/dispatch/spec-replica.ts';
import { routingDigest, type RoutedFunction } from '../../../src/core/model/function.ts';
import { functionName, functionUid, revisionId } from '../../../src/lib/ids.ts';
import { routed } from './fixtures.ts';

const BEFORE = { epoch: 1, term: 7 };
const AFTER = { epoch: 2, term: 8 };

let replica: SpecReplica;
const find = (name: string): RoutedFunction | undefined => replica.find(functionName(name));

/** What became of functions: "+name", "-name". */
const told = ({ changes }: SpecUpdate): string[] =>
  changes.map(({ before, after }) => (after === undefined ? `-${before.name}` : `+${after.name}`));

describe('an address', () => {
  const hello = routed({ name: 'hello', revisions: [7, 8, 12], tags: { next: 12, '8a': 7 } });
  const called = (address: string): number | undefined =>
    replica.findRevision(functionName(address))?.revision.id;

  beforeEach(() => {
    replica = new SpecReplica();
    replica.onSnapshot({ fence: BEFORE, specIndex: 20, functions: [hello] });
  });

  it('names a revision by its tag, or by its number', () => {
    expect(['hello--next', 'hello--8a', 'hello--1', 'hello--3'].map(called)).toEqual([12, 7, 7, 12]);
    expect(['hello--4', 'hello--12', 'hello--old', 'hello', 'other--1'].map(called)).toEqual(
      Array(5).fill(undefined),
    );
  });

  it('is the function’s whose whole name it is', () => {
    const namesake = routed({ uid: 21, name: 'hello--next' });
    const update = { fence: BEFORE, prevSpecIndex: 20, specIndex: 22, put: [namesake], deleted: [] };
    replica.onBatch(update);
    expect(find('hello--next')).toEqual(namesake);
  });

  it('is known while its function has what it names', () => {
    const address = functionName('hello--next');
    expect(replica.isKnown(address)).toBe(true);
    const put = [{ ...hello, specIndex: 21, tags: [] }];
    replica.onBatch({ fence: BEFORE, prevSpecIndex: 20, specIndex: 21, put, deleted: [] });
    expect(replica.isKnown(address)).toBe(false);
  });
});

it('a revision is known by its id for as long as its function keeps it', () => {
  replica = new SpecReplica();
  const functions = [routed({ name: 'hello', revisions: [7, 8] })];
  replica.onSnapshot({ fence: BEFORE, specIndex: 8, functions });
  expect(replica.revision(revisionId(7))).toMatchObject({ name: 'hello', revision: { id: 7, number: 1 } });
  const put = [routed({ name: 'hello', revisions: [8, 9], specIndex: 9 })];
  replica.onBatch({ fence: BEFORE, prevSpecIndex: 8, specIndex: 9, put, deleted: [] });
  expect([7, 8, 9].map((id) => replica.revision(revisionId(id))?.revision.id)).toEqual([undefined, 8, 9]);
  const deleted = [functionUid(7)];
  replica.onBatch({ fence: BEFORE, prevSpecIndex: 9, specIndex: 10, put: [], deleted });
  expect(replica.revision(revisionId(8))).toBeUndefined();
});

describe('a lookup', () => {
  const answer = (record: RoutedFunction | undefined): SpecUpdate =>
    replica.onLookup({ fence: BEFORE, specIndex: 20, record });

  beforeEach(() => {
    replica = new SpecReplica();
    replica.onSnapshot({
      fence: BEFORE,
      specIndex: 20,
      functions: [routed({ name: 'hello', specIndex: 18 })],
    });
  });

  it('brings a function early, which an older snapshot does not take out', () => {
    expect(told(answer(routed({ uid: 25, name: 'new' })))).toEqual(['+new']);
    const functions = [routed({ name: 'hello', specIndex: 18 })];
    expect(told(replica.onSnapshot({ fence: BEFORE, specIndex: 21, functions }))).toEqual([]);
    expect(find('new')?.uid).toBe(25);
  });

  it('does not bring back what was deleted since', () => {
    expect(told(answer(routed({ uid: 9, name: 'gone' })))).toEqual([]);
    expect(find('gone')).toBeUndefined();
  });

  it('takes nothing out', () => {
    expect(told(answer(undefined))).toEqual([]);
    expect(find('hello')?.uid).toBe(7);
  });
});

describe('functions of an earlier epoch', () => {
  const kept = routed({ uid: 10, name: 'kept', specIndex: 20 });
  const later = (name: string, specIndex: number): RoutedFunction =>
    routed({ uid: revisionId(specIndex, AFTER.epoch), name, specIndex });

  beforeEach(() => {
    replica = new SpecReplica();
    const functions = [
      routed({ uid: 10, name: 'kept', specIndex: 900, revisions: [10, 900] }),
      routed({ uid: 905, name: 'lost', specIndex: 905 }),
    ];
    replica.onSnapshot({ fence: BEFORE, specIndex: 905, functions });
    replica.onBeacon(AFTER, 800);
  });

  it('serve until there is a snapshot, which replaces them whole', () => {
    expect([find('kept')?.specIndex, find('lost')?.uid]).toEqual([900, 905]);
    expect(told(replica.onSnapshot({ fence: AFTER, specIndex: 800, functions: [kept] }))).toEqual([
      '-lost',
      '+kept',
    ]);
    expect([find('kept'), find('lost')]).toEqual([kept, undefined]);
  });

  it('are replaced by a later function of their name', () => {
    const again = later('lost', 831);
    expect(told(replica.onLookup({ fence: AFTER, specIndex: 831, record: again }))).toEqual(['+lost']);
    expect(find('lost')).toEqual(again);
    replica.onSnapshot({ fence: AFTER, specIndex: 905, functions: [kept, again] });
    expect([find('lost'), replica.size]).toEqual([again, 2]);
  });

  it('are known for what they are when they come back from the disk', () => {
    const saved = replica.save();
    replica = new SpecReplica();
    replica.onSnapshot(saved);
    replica.onBeacon(AFTER, 800);
    replica.onSnapshot({ fence: AFTER, specIndex: 800, functions: [kept] });
    expect([find('kept'), find('lost')]).toEqual([kept, undefined]);
  });
});

describe('a table from a log that was replaced within an epoch', () => {
  const [lost, kept] = [routed({ uid: 9, name: 'lost' }), routed({ uid: 8, name: 'kept' })];
  const beacons = (count: number, specIndex: number, digest: number): boolean[] =>
    Array.from({ length: count }, () => replica.onBeacon(BEFORE, specIndex, digest).pull);

  beforeEach(() => {
    replica = new SpecReplica();
    replica.onSnapshot({ fence: BEFORE, specIndex: 20, functions: [lost] });
  });

  it.each([
    ['a lower index', 8],
    ['the same index and another digest', 20],
  ])('is replaced after three beacons with %s', (_, specIndex) => {
    expect(beacons(3, specIndex, routingDigest(kept))).toEqual([false, false, true]);
    expect(told(replica.onSnapshot({ fence: BEFORE, specIndex, functions: [kept] }))).toEqual([
      '-lost',
      '+kept',
    ]);
    expect(beacons(5, specIndex, routingDigest(kept))).not.toContain(true);
  });

  it('gives a name back to an earlier function that a lookup brought meanwhile', () => {
    const earlier = routed({ uid: 8, name: 'lost' });
    beacons(3, 8, routingDigest(earlier));
    replica.onLookup({ fence: BEFORE, specIndex: 8, record: earlier });
    replica.onSnapshot({ fence: BEFORE, specIndex: 8, functions: [earlier] });
    expect(find('lost')).toBe(earlier);
  });

  it('is not assumed because of late beacons', () => {
    const pulls = [1, 2].flatMap(() => [...beacons(2, 8, 0), ...beacons(1, 20, routingDigest(lost))]);
    expect(pulls).not.toContain(true);
  });
});

it('a record of a lower version is pulled once from a leader, and replaced at the same index', () => {
  const whole = routed({ name: 'shop' });
  const saved = { ...whole, version: whole.version - 1 };
  replica = new SpecReplica();
  const snapshot = (fn: RoutedFunction): string[] =>
    told(replica.onSnapshot({ fence: BEFORE, specIndex: 20, functions: [fn] }));
  snapshot(saved);
  expect([replica.onBeacon(BEFORE, 20).pull, replica.onBeacon(BEFORE, 20).pull]).toEqual([true, false]);
  expect([saved, whole, whole, saved].map(snapshot)).toEqual([[], ['+shop'], [], []]);
  expect(replica.get(whole.uid)).toEqual(whole);
  expect(replica.onBeacon({ ...BEFORE, term: BEFORE.term + 1 }, 20).pull).toBe(false);
});
