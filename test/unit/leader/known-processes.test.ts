/** The replicated names of workers and data planes follow the cluster with few writes. */
import { expect, it } from 'vitest';
import {
  changedExpectations,
  changedProcesses,
  type HeardProcess,
} from '../../../src/core/leader/cluster/known-processes.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { KnownProcess } from '../../../src/core/model/metadata.ts';
import { limits } from '../../../src/lib/limits.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';

const MINUTE = 60_000;
const wallMs = 1_000 * MINUTE;
const row = (id: string, lostMs = 0, isRemoved = false): KnownProcess => ({
  id: id,
  isDataPlane: false,
  lostMs,
  isRemoved,
});
const heard = (id: string, more: Partial<HeardProcess> = {}): HeardProcess => ({
  id: id,
  isDataPlane: false,
  state: 'up',
  heardMsAgo: 0,
  hasLogs: true,
  ...more,
});
const changes = (known: KnownProcess[], workers: HeardProcess[], termAgeMs = 0) =>
  changedProcesses(known, workers, { wallMs, termAgeMs });

function put(state: MetadataState, ...workers: KnownProcess[]): MetadataState {
  const requestId = { base: state.appliedIndex, nonce: 'n' };
  const bytes = encodeMetadataCommand({ kind: 'put-processes', requestId, processes: workers });
  state.apply(state.appliedIndex + 1, decodeMetadataCommand(bytes));
  return state;
}

it('adds a new worker, unless its sandboxes are simulated', () => {
  expect(changes([row('w1')], [heard('w1'), heard('w2'), heard('w3', { hasLogs: false })])).toEqual([
    row('w2'),
  ]);
});

it('adds a data plane, also under the id of a worker, unless all sandboxes are simulated', () => {
  const dataPlane = heard('a', { isDataPlane: true, hasLogs: false });
  const added = { ...row('a'), isDataPlane: true };
  expect(changes([row('a')], [heard('a'), dataPlane])).toEqual([added]);
  expect(put(new MetadataState(), row('a'), added).tables.processes.list()).toEqual([row('a'), added]);
  expect(changes([], [heard('a', { hasLogs: false }), dataPlane])).toEqual([]);
});

it('writes nothing for a failover, or for the restart of a worker', () => {
  expect(changes([row('w1'), row('w2')], [heard('w1', { state: 'down', heardMsAgo: 9 * MINUTE })])).toEqual(
    [],
  );
});

it('records a loss once after ten minutes, also of a worker that this leader has never heard', () => {
  const down = heard('w1', { state: 'down', heardMsAgo: 10 * MINUTE });
  expect(changes([row('w1'), row('w2'), row('w3', 5)], [down], 12 * MINUTE)).toEqual([
    row('w1', wallMs - 10 * MINUTE),
    row('w2', wallMs - 12 * MINUTE),
  ]);
});

it('records once that a worker has left', () => {
  const left = heard('w1', { state: 'removed', hasLogs: false, heardMsAgo: 5 });
  expect(changes([row('w1')], [left])).toEqual([row('w1', wallMs - 5, true)]);
  expect(changes([row('w1', wallMs - 5, true)], [left])).toEqual([]);
});

it('keeps a data plane that has left for ten minutes, so that a new leader waits for it (R7)', () => {
  const known = [{ ...row('dp1'), isDataPlane: true }];
  const left = (heardMsAgo: number) => [heard('dp1', { isDataPlane: true, state: 'removed', heardMsAgo })];
  expect(changes(known, left(9 * MINUTE))).toEqual([]);
  expect(changes(known, left(10 * MINUTE))).toMatchObject([{ lostMs: wallMs - 10 * MINUTE }]);
});

it('records the return of a lost or removed worker', () => {
  expect(changes([row('w1', 5), row('w2', 5, true)], [heard('w1'), heard('w2')])).toEqual([
    row('w1'),
    row('w2'),
  ]);
});

it('a full table forgets the worker that was lost first, also after a snapshot, and keeps those that run', () => {
  const state = new MetadataState();
  const running = Array.from({ length: limits.knownProcesses - 2 }, (_, i) => row(`w${i}`));
  put(put(state, ...running, row('a'), row('b', 5)), row('a', 7, true));
  const copy = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));
  for (const replica of [state, copy]) {
    expect(put(replica, row('c')).tables.processes.list().slice(-2)).toEqual([row('a', 7, true), row('c')]);
    expect(put(replica, row('d'), row('e')).tables.processes.list()).toEqual([
      ...running,
      row('c'),
      row('d'),
    ]);
  }
  expect(copy.hash()).toBe(state.hash());
  expect(changes([...state.tables.processes.list()], [heard('e')])).toEqual([]);
  expect([...state.backup()]).toEqual([]);
});

const plane = (id: string, isExpected?: boolean): KnownProcess => ({
  ...row(id),
  isDataPlane: true,
  isExpected,
});
const reports = (id: string, isLeaving = false): HeardProcess => heard(id, { isDataPlane: true, isLeaving });

it.each([
  ['reports is expected', [plane('a')], [reports('a')], [plane('a', true)]],
  ['is absent stays expected', [plane('a', true), plane('b', true)], [reports('b')], []],
  ['is absent, with a row of 0.6, is not expected', [plane('a')], [], []],
  ['leaves is no longer expected', [plane('a', true)], [reports('a', true)], [plane('a', false)]],
  ['returns replaces no other', [plane('a', false), plane('b', true)], [reports('a')], [plane('a', true)]],
  [
    'is new replaces one absent one',
    [plane('a', true), plane('b', true), plane('c')],
    [reports('c')],
    [plane('c', true), plane('a', false)],
  ],
])('a data plane that %s', (_what, known, reporting, changed) => {
  const stored = put(new MetadataState(), ...known).tables.processes.list();
  expect(changedExpectations(stored, reporting)).toEqual(changed);
});
