/**
 * The specification of the replicated state machine (src/core/metadata/metadata-state.ts). Every replica
 * applies the same commands in the order of the log. A retried request takes effect once, and a hash shows
 * whether two replicas have the same state.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { canonical } from '../../../src/core/model/canonical.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { RequestTable } from '../../../src/core/metadata/request-table.ts';
import type { MetadataOutcome } from '../../../src/core/model/metadata.ts';
import { functionName, functionUid } from '../../../src/lib/ids.ts';
import { artifactOf, put, remove, route, type Mutation } from './commands.ts';

let state: MetadataState;
beforeEach(() => {
  state = new MetadataState({ functions: 3, requestIds: 4 });
});

const apply = (command: Mutation): MetadataOutcome | undefined =>
  state.apply(state.appliedIndex + 1, command).outcome;

const skipTo = (index: number): void => {
  while (state.appliedIndex < index) state.apply(state.appliedIndex + 1, { kind: 'no-op' });
};

describe('every replica', () => {
  it('applies commands in the order of their indexes, without a gap', () => {
    state.apply(1, { kind: 'no-op' });
    expect(() => state.apply(1, { kind: 'no-op' })).toThrow('applied in order: 1 after 1');
    expect(() => state.apply(3, put('a'))).toThrow('applied in order: 3 after 1');
  });

  it('serializes an object for hashing independently of the order of its keys', () => {
    expect(canonical({ b: [1, { d: 'x', c: null }], a: undefined })).toBe('{"b":[1,{"c":null,"d":"x"}]}');
    expect(canonical({ c: 1, b: 2 })).toBe(canonical({ b: 2, c: 1 }));
    expect(canonical([1, 2])).not.toBe(canonical([2, 1]));
    expect(canonical({ a: '1' })).not.toBe(canonical({ a: 1 }));
  });
});

describe('a request', () => {
  it('takes effect once, and a retry gets the first outcome', () => {
    const command = put('a', { request: [0, 'x'] });
    const first = apply(command);
    apply(put('a', { version: 2 }));
    const { outcome, change } = state.apply(3, command);
    expect([outcome, change]).toEqual([first, undefined]);
    expect(state.get(functionName('a'))?.generation).toBe(2);
    expect(state.hasDecided({ base: 0, nonce: 'x' })).toBe(true);
  });

  it('is rejected again on a retry, even if it would succeed by now', () => {
    const command = remove('a', { request: [0, 'x'] });
    expect(apply(command)).toEqual({ kind: 'not-found' });
    apply(put('a'));
    expect(apply(command)).toEqual({ kind: 'not-found' });
    expect(state.size).toBe(1);
  });

  it('is rejected if its id was used for another command (RQ3)', () => {
    apply(put('a', { request: [0, 'x'] }));
    expect(apply(put('b', { request: [0, 'x'] }))).toEqual({ kind: 'request-id-reused' });
    expect(apply(remove('a', { request: [0, 'x'] }))).toEqual({ kind: 'request-id-reused' });
    expect(apply(put('a', { request: [0, 'x'], ifGeneration: 1 }))).toEqual({ kind: 'request-id-reused' });
    expect(state.list().map(({ name }) => name)).toEqual(['a']);
    expect(apply(put('b', { request: [1, 'x'] })), 'another base, another id').toMatchObject({ kind: 'put' });
  });

  it('counts as a retry even if another leader proposes it with its own epoch, time and limit', () => {
    const command = put('a', { request: [0, 'x'], epoch: 1, createdMs: 5, keep: 3 });
    const first = apply(command);
    const deployment = { epoch: 2, createdMs: 99, keep: 7 };
    expect(state.apply(2, { ...command, deployment })).toEqual({ outcome: first, change: undefined });
  });

  it('is rejected if it is so old that its id may have been forgotten (RQ1, RQ2)', () => {
    for (let n = 1; n <= 6; n++) apply(put('a', { version: n, request: [n - 1, `n${n}`] }));
    // Four are remembered: those of indexes 3 to 6.
    expect(apply(put('a', { request: [0, 'n1'] }))).toEqual({ kind: 'request-expired' });
    expect(apply(put('a', { request: [2, 'new'] })), 'a new id whose base is at an evicted index').toEqual({
      kind: 'request-expired',
    });
    expect(
      apply(put('a', { version: 3, request: [2, 'n3'] })),
      'remembered, whatever its base',
    ).toMatchObject({
      specIndex: 3,
    });
    expect(apply(put('a', { version: 7, request: [3, 'new'] }))).toMatchObject({
      kind: 'put',
      generation: 7,
    });
    expect(apply(put('a', { version: 3, request: [2, 'n3'] })), 'evicted by the last request').toEqual({
      kind: 'request-expired',
    });
  });

  it('evicts no remembered request when it is rejected for a reused id', () => {
    apply(put('a', { request: [0, 'x'] }));
    for (let n = 0; n < 10; n++) apply(put('b', { request: [0, 'x'] }));
    expect(state.snapshot()).toMatchObject({ requests: [{ index: 1 }], evictedIndex: 0 });
  });

  it('is accepted with any base until an id is evicted, and then only with a later base', () => {
    const table = new RequestTable(1);
    expect(table.judge({ base: 0, nonce: 'a' }, 1)).toEqual({ kind: 'new' });
    const outcome: MetadataOutcome = { kind: 'not-found' };
    expect(
      table.remember({ id: { base: 0, nonce: 'a' }, index: 5, fingerprint: 1, outcome }),
    ).toBeUndefined();
    const evicted = table.remember({ id: { base: 0, nonce: 'b' }, index: 6, fingerprint: 1, outcome });
    expect(evicted?.index).toBe(5);
    expect(table.judge({ base: 5, nonce: 'c' }, 1)).toEqual({ kind: 'expired' });
    expect(table.judge({ base: 6, nonce: 'c' }, 1)).toEqual({ kind: 'new' });
  });
});

describe('the state hash', () => {
  it('differs between states that differ in a function, a request or the last change', () => {
    const hashes = [state.hash()];
    const commands = [
      put('a'),
      put('a', { version: 2 }),
      route('a', { routes: 'back' }),
      route('a', { tags: { stable: 2 } }),
      put('b'),
      remove('a'),
      remove('x'),
    ];
    for (const command of commands) {
      apply(command);
      hashes.push(state.hash());
    }
    expect(new Set(hashes).size).toBe(hashes.length);
  });

  it('is unchanged by no-ops and by a restore from a snapshot', () => {
    apply(put('a'));
    const before = state.hash();
    skipTo(9);
    expect(state.hash()).toBe(before);
    const restored = MetadataState.restore(state.snapshot(), { functions: 3, requestIds: 4 });
    expect(restored.hash()).toBe(before);
    expect([restored.appliedIndex, restored.specIndex]).toEqual([9, 1]);
  });
});

describe('a function', () => {
  it('has the log index of its creation as its id, and counts its generations from 1', () => {
    skipTo(6);
    expect(apply(put('a'))).toEqual({ kind: 'put', uid: 7, generation: 1, specIndex: 7, revision: 1 });
    expect(apply(put('a', { version: 2 }))).toEqual({
      kind: 'put',
      uid: 7,
      generation: 2,
      specIndex: 8,
      revision: 2,
    });
    expect(state.get(functionName('a'))).toMatchObject({ uid: 7, generation: 2, specIndex: 8 });
    expect(state.byUid(functionUid(7))).toBe(state.get(functionName('a')));
    expect([state.specIndex, state.appliedIndex, state.size]).toEqual([8, 8, 1]);
  });

  it('gets a new id when its name is used again after a deletion', () => {
    apply(put('a'));
    expect(apply(remove('a'))).toEqual({ kind: 'deleted', uid: 1, specIndex: 2 });
    expect(apply(put('a'))).toEqual({ kind: 'put', uid: 3, generation: 1, specIndex: 3, revision: 1 });
    expect(state.byUid(functionUid(1))).toBeUndefined();
  });

  it('yields a change for the leader and the data planes when it is deployed or deleted', () => {
    const { change } = state.apply(1, put('a'));
    expect(change).toMatchObject({ uid: 1, specIndex: 1, record: { generation: 1 } });
    expect(state.apply(2, remove('a')).change).toEqual({ uid: 1, specIndex: 2, record: undefined });
    expect(state.apply(3, remove('a')).change).toBeUndefined();
    expect(state.apply(4, { kind: 'no-op' })).toEqual({ outcome: undefined, change: undefined });
    expect(state.specIndex, 'the index of the last change, not of the last command').toBe(2);
  });

  it('cannot be deleted if it does not exist', () => {
    expect(apply(remove('a'))).toEqual({ kind: 'not-found' });
  });

  it('is rejected beyond the limit of functions, while existing ones can still be deployed', () => {
    for (const name of ['a', 'b', 'c']) apply(put(name));
    expect(apply(put('d'))).toEqual({ kind: 'too-many-functions' });
    expect(apply(put('c', { version: 2 }))).toMatchObject({ kind: 'put', generation: 2 });
    apply(remove('a'));
    expect(apply(put('d'))).toMatchObject({ kind: 'put', generation: 1 });
  });

  it('is listed in the order of names', () => {
    for (const name of ['b', 'c', 'a']) apply(put(name));
    expect(state.list().map(({ name }) => name)).toEqual(['a', 'b', 'c']);
  });
});

describe('the precondition ifGeneration', () => {
  it('allows only a creation if it is 0', () => {
    expect(apply(put('a', { ifGeneration: 0 }))).toMatchObject({ kind: 'put', generation: 1 });
    expect(apply(put('a', { ifGeneration: 0 }))).toEqual({ kind: 'generation-mismatch', generation: 1 });
  });

  it('allows a change or deletion only at that generation, and otherwise reports the current one', () => {
    apply(put('a'));
    apply(put('a', { version: 2 }));
    expect(apply(put('a', { ifGeneration: 1 }))).toEqual({ kind: 'generation-mismatch', generation: 2 });
    expect(apply(remove('a', { ifGeneration: 3 }))).toEqual({ kind: 'generation-mismatch', generation: 2 });
    expect(apply(put('a', { ifGeneration: 2 }))).toMatchObject({ kind: 'put', generation: 3 });
    expect(apply(remove('a', { ifGeneration: 3 }))).toMatchObject({ kind: 'deleted' });
    expect(apply(remove('a', { ifGeneration: 3 })), 'gone').toEqual({
      kind: 'generation-mismatch',
      generation: 0,
    });
  });
});

describe('an artifact', () => {
  it('is referenced as long as a retained revision uses it', () => {
    const [one, two, three] = [1, 2, 3].map(artifactOf);
    apply(put('a', { version: 1 }));
    apply(put('b', { version: 1 }));
    apply(put('a', { version: 2 }));
    expect([...state.artifacts()].sort()).toEqual([one, two]);
    apply(remove('b'));
    expect([...state.artifacts()].sort(), 'a can roll back to it').toEqual([one, two]);
    apply(put('a', { version: 3, keep: 2 }));
    expect([...state.artifacts()].sort()).toEqual([two, three]);
    expect([1, 2].map((version) => state.names(artifactOf(version)))).toEqual([false, true]);
    apply(remove('a'));
    expect(state.artifacts().size).toBe(0);
  });
});
