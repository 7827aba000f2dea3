/**
 * What a leader keeps of its revisions is made when somebody asks for it: all wait for a new leader of
 * thousands.
 */
import { beforeEach, expect, it } from 'vitest';
import { Revisions } from '../../../src/core/leader/rollouts/revisions.ts';
import type { Revision } from '../../../src/core/model/function.ts';
import { functionUid, revisionId } from '../../../src/lib/ids.ts';
import { functionRecord } from '../../fixtures/functions.ts';

const made: number[] = [];
const of = (...ids: readonly number[]): Revisions<{ readonly revision: Revision }> =>
  new Revisions(
    ids.map((id) => functionRecord(id)),
    (revision) => {
      made.push(revision.id);
      return { revision };
    },
  );

beforeEach(() => void (made.length = 0));

it('makes nothing for those that nobody asks for', () => {
  const revisions = of(1, 2, 3);
  expect([revisions.has(revisionId(1)), revisions.has(revisionId(4))]).toEqual([true, false]);
  expect([...revisions.touched()]).toEqual([]);
  expect(revisions.touchedOf(functionRecord(2))).toEqual([]);
  expect(made).toEqual([]);
});

it('makes one once', () => {
  const revisions = of(1, 2, 3);
  const second = revisions.get(revisionId(2));
  expect(revisions.get(revisionId(2))).toBe(second);
  expect([...revisions.touched()]).toEqual([second]);
  expect(revisions.touchedOf(functionRecord(2))).toEqual([second]);
  expect(made).toEqual([2]);
});

it('knows those that came since, and none that was deleted', () => {
  const revisions = of(1, 2);
  revisions.get(revisionId(1));
  revisions.put(functionRecord(9));
  for (const id of [1, 2]) revisions.delete(revisionId(id));
  revisions.deleteFunction(functionUid(1));
  expect([1, 2, 9].map((id) => revisions.get(revisionId(id))?.revision.id)).toEqual([
    undefined,
    undefined,
    9,
  ]);
  expect([1, 9].map((uid) => revisions.function(functionUid(uid))?.name)).toEqual([undefined, 'f9']);
});
