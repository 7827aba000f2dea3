/**
 * The limit of keys, with all of them on one function. A cost per change that grew with the table would
 * exceed the test's timeout.
 */
import { expect, it } from 'vitest';
import { FunctionFeed } from '../../../src/control-plane/leader/function-feed.ts';
import { SpecReplica } from '../../../src/core/dispatch/spec-replica.ts';
import { MetadataState, type Applied } from '../../../src/core/metadata/metadata-state.ts';
import { digest, functionName } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { decodeSpecBatch, decodeSpecSnapshot } from '../../../src/wire/broadcast-codec.ts';
import { put } from '../metadata/commands.ts';

it('a data plane follows 100,000 keys one by one, and the next is refused', () => {
  const state = new MetadataState();
  state.apply(1, put('shop'));
  const feed = new FunctionFeed({ epoch: 1, term: 1 }, state);
  const replica = new SpecReplica();
  replica.onSnapshot(decodeSpecSnapshot(feed.snapshot()));
  const create = (n: number): Applied =>
    state.apply(n + 2, {
      ...{ kind: 'create-key', function: functionName('shop'), name: `k${n}`, createdMs: 1 },
      ...{ hash: digest(n.toString(16).padStart(64, '0')), requestId: { base: n + 1, nonce: 'a' } },
    });
  for (let n = 0; n < limits.keys; n++) {
    const { keyChange } = create(n);
    if (keyChange !== undefined) feed.keyApplied(keyChange);
    replica.onBatch(decodeSpecBatch(feed.nextBatch() ?? new Uint8Array(0)));
  }
  expect(create(limits.keys).outcome).toEqual({ kind: 'too-many-keys' });
  const restarted = new SpecReplica();
  restarted.onSnapshot(decodeSpecSnapshot(feed.snapshot()));
  for (const { keys } of [replica, restarted])
    expect([keys.size, keys.digest]).toEqual([limits.keys, state.tables.keys.digest]);
});
