/** Specifies API tokens in the replicated state, and the restore of functions from a backup. */
import { expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { BackupEntry, CreateToken, ProposedCommand } from '../../../src/core/model/metadata.ts';
import { decodeMetadataSnapshot, encodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { artifactOf, put, route } from './commands.ts';

function create(name: string, secret: number, createdMs = 1): CreateToken {
  const token = { name, role: 'view' as const, prefix: '', hash: artifactOf(secret), createdMs };
  return { kind: 'create-token', requestId: { base: 0, nonce: name }, token };
}

/** Applies each command under a new request id, and returns the kinds of the outcomes. */
function apply(state: MetadataState, ...commands: ProposedCommand[]): unknown[] {
  return commands.map((command) => {
    const index = state.appliedIndex + 1;
    return state.apply(index, { ...command, requestId: { base: 0, nonce: `${index}` } }).outcome?.kind;
  });
}

const entriesOf = (state: MetadataState): BackupEntry[] => [...state.backup()];
const reopened = (state: MetadataState): MetadataState =>
  MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));

/** Returns a state with a token, and a function with the revisions 2, 3 and 4. */
function original(): MetadataState {
  const state = new MetadataState();
  apply(
    state,
    create('ci', 1),
    ...[1, 2, 3].map((version) => put('f', { version })),
    put('f', { version: 4, percent: 10, tag: 'next', keep: 3 }),
  );
  return state;
}

it('no two tokens have the same name or the same secret', () => {
  expect(apply(new MetadataState(), create('a', 1), create('a', 2), create('b', 1))).toEqual([
    'done',
    'token-exists',
    'token-exists',
  ]);
});

it('a token’s creation that is retried under another leader gets its first outcome, and no second event', () => {
  const state = new MetadataState();
  state.apply(1, create('a', 1, 100));
  expect(state.apply(2, create('a', 1, 200))).toEqual({ outcome: { kind: 'done' } });
});

it('tokens and partly restored functions count in the hash, and survive a snapshot', () => {
  const state = new MetadataState();
  apply(state, ...entriesOf(original()).slice(0, -1), create('gone', 2), {
    ...create('gone', 2),
    kind: 'revoke-token',
    name: 'gone',
  });
  expect(reopened(state).hash()).toBe(state.hash());
  for (const without of [{ tokens: [] }, { restoring: [] }])
    expect(MetadataState.restore({ ...state.snapshot(), ...without }).hash()).not.toBe(state.hash());
});

it.each([0, 1, 2, 3])('a restore that stops after %i entries shows no function, and can begin again', (n) => {
  const entries = entriesOf(original());
  const state = new MetadataState();
  apply(state, ...entries.slice(0, n));
  expect(state.list()).toEqual([]);
  apply(state, ...entries);
  expect(entriesOf(state)).toEqual(entries);
  expect(state.snapshot().restoring).toEqual([]);
  expect(reopened(state).hash()).toBe(state.hash());
});

it('a restored function rolls back and numbers its revisions like the original', () => {
  const [old, restored] = [original(), new MetadataState()];
  apply(restored, ...entriesOf(old));
  const back = route('f', { routes: 'back' });
  for (const state of [old, restored])
    expect(apply(state, back, back, put('f', { version: 5, percent: 50 }))).toEqual(['put', 'put', 'put']);
  expect(entriesOf(restored)).toEqual(entriesOf(old));
});

it('a restore neither skips a revision nor replaces a function', () => {
  const entries = entriesOf(original());
  expect(apply(new MetadataState(), ...entries.toSpliced(2, 1)).at(-1)).toBe('out-of-order');
  expect(apply(original(), ...entries).at(-1)).toBe('generation-mismatch');
});
