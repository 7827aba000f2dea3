/** The status names the replica that needs a repair, and no other. */
import { expect, it } from 'vitest';
import {
  divergenceProblems,
  leaderFileProblems,
} from '../../../src/api/resources/problems/replica-problems.ts';
import { Replica, ReplicaChecks } from '../../../src/wire/gen/baton/api/v1/api.ts';

type Row = Partial<Replica & ReplicaChecks>;

/** r1, r2 and so on. By default they are voters with one state. */
function replicas(rows: readonly Row[]): Replica[] {
  const usual = { role: 'follower', voter: true, appliedIndex: 9, stateHash: 'a' };
  return rows.map((row, i) => ({
    ...Replica.decode(new Uint8Array()),
    ...usual,
    id: `r${i + 1}`,
    checks: { ...ReplicaChecks.decode(new Uint8Array()), epoch: 1, ...row },
    ...row,
  }));
}

const DOWN: Row = { role: 'unreachable', appliedIndex: 0, checks: undefined };
const EMPTY: Row = { voter: false, appliedIndex: 0, stateHash: 'empty' };

it.each<[string, Row[], string[]]>([
  ['a lagging and an empty replica', [{}, { appliedIndex: 5, stateHash: 'b' }, EMPTY], []],
  ['an empty replica that has not learned the epoch', [{ epoch: 2 }, { epoch: 2 }, EMPTY], []],
  ['another hash of an earlier release', [{}, {}, { stateHash: 'b', checks: undefined }], ['r3']],
  [
    'a leader in the minority',
    [{ role: 'leader', reachable: ['r1'], diverged: ['r2', 'r3'] }, {}, {}],
    ['r1'],
  ],
  [
    'a proof that only the leader has',
    [{ role: 'leader', reachable: ['r1', 'r2'], diverged: ['r3'] }, {}, DOWN],
    ['r3'],
  ],
  ['a directory from before the recovery', [{ epoch: 2 }, {}, { epoch: 2 }], ['r2']],
  ['two of five', [{}, {}, {}, { stateHash: 'b' }, { stateHash: 'c' }], ['r4', 'r5']],
  ['three states', [{}, { stateHash: 'b' }, { stateHash: 'c' }], ['no majority']],
  ['one against one', [{}, { diverged: ['r1'] }, DOWN], ['no majority']],
  ['unequal numbers of recoveries', [{ epoch: 2 }, { epoch: 3 }, EMPTY], ['no majority']],
])('divergence: %s', (_, rows, named) => {
  expect(divergenceProblems(replicas(rows)).map(({ subject }) => subject ?? 'no majority')).toEqual(named);
});

it.each<[string, Row[], RegExp]>([
  ['the only recovered replica is kept', [{ epoch: 2 }, {}, {}], /^to keep its state, recover all/],
  ['the only one that missed the recovery starts empty', [{}, { epoch: 2 }, { epoch: 2 }], /^stop r1, /],
])('by the first advice, %s', (_, rows, hint) => {
  expect(divergenceProblems(replicas(rows))).toMatchObject([
    { subject: 'r1', hint: expect.stringMatching(hint) },
  ]);
});

it('a replica needs every source that another one has', () => {
  expect(leaderFileProblems(replicas([{ sources: ['orders'] }, {}, DOWN]))).toMatchObject([
    { message: 'replica r2 lacks the source orders, whose triggers stop while it leads' },
  ]);
});
