/**
 * Specifies a function's settings, which change without a new revision: how the replicated state stores them,
 * and how they reach the data planes.
 */
import { describe, expect, it } from 'vitest';
import { SpecReplica } from '../../../src/core/dispatch/spec-replica.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { ProposedCommand, PutFunction } from '../../../src/core/model/metadata.ts';
import { CAPABILITIES } from '../../../src/core/model/capabilities.ts';
import { keptSettings, type FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import { functionName } from '../../../src/lib/ids.ts';
import {
  decodeSpecBatch,
  decodeSpecSnapshot,
  encodeSpecBatch,
  encodeSpecSnapshot,
} from '../../../src/wire/broadcast-codec.ts';
import { decodeLookupReply, encodeLookupReply } from '../../../src/wire/data-plane-codec.ts';
import { decodeMetadataCommand, encodeMetadataCommand } from '../../../src/wire/metadata-codec.ts';
import { routed } from '../dispatch/fixtures.ts';
import { put, route, type PutOptions } from './commands.ts';

const SHOP = { routes: ['shop.test'] };
const OF_A_LATER_RELEASE = { ...SHOP, later: true } as FunctionSettings;
const F = functionName('f');
const fence = { epoch: 1, term: 1 };

const putWith = (settings: FunctionSettings, options?: PutOptions): PutFunction => ({
  ...put('f', options),
  settings,
});

/** Encodes, decodes and applies the commands, and returns the kind of the last outcome. */
function apply(state: MetadataState, ...commands: ProposedCommand[]): string | undefined {
  const decoded = commands.map((command) => decodeMetadataCommand(encodeMetadataCommand(command)));
  return decoded.map((command) => state.apply(state.appliedIndex + 1, command).outcome?.kind).at(-1);
}

function withShop(): MetadataState {
  const state = new MetadataState();
  apply(state, put('f'), putWith(SHOP, { version: 2 }));
  return state;
}

describe('settings', () => {
  it('change without a new revision, and not at all if they are the same', () => {
    const state = withShop();
    apply(
      state,
      putWith({ routes: ['other.test'] }, { version: 2 }),
      putWith({ routes: ['other.test'] }, { version: 2 }),
    );
    expect(state.get(F)).toMatchObject({
      generation: 3,
      settings: { routes: ['other.test'] },
      revisions: { length: 2 },
    });
  });

  it.each([
    ['a rollback', route('f', { routes: 'back' })],
    ['a traffic split', route('f', { routes: { 1: 50, 2: 50 } })],
    ['a deployment by a client that knows no settings', put('f', { version: 3 })],
    ['a deployment with part of the traffic that omits them', putWith({}, { version: 3, percent: 10 })],
  ])('survive %s', (_what, command) => {
    const state = withShop();
    apply(state, command);
    expect(state.get(F)).toMatchObject({ generation: 3, settings: SHOP });
  });

  it.each([{}, { routes: [] }])('are absent after a deployment with %o', (settings) => {
    const state = withShop();
    apply(state, putWith(settings, { version: 2 }));
    expect(state.get(F)).not.toHaveProperty('settings');
  });

  it('stay, if they are sticky, until a deployment names their default', () => {
    const state = new MetadataState();
    apply(state, putWith({ ...SHOP, access: 'key' }), putWith({}));
    expect(state.get(F)?.settings).toEqual({ access: 'key' });
    apply(state, putWith({ access: 'public' }));
    expect(state.get(F)).not.toHaveProperty('settings');
  });

  it('do not make a retry a new request if its leader omits the empty ones', () => {
    const command = putWith({ routes: [] }, { version: 2 });
    const { settings: _empty, ...retry } = command;
    expect(apply(withShop(), command, retry)).toBe('put');
  });

  it('are restored from a backup, unless another function has taken a route', () => {
    const entries = [...withShop().backup()].map((entry, i) => ({
      ...entry,
      requestId: { base: 0, nonce: `${i}` },
    }));
    const [empty, taken] = [new MetadataState(), new MetadataState()];
    expect(apply(empty, ...entries)).toBe('put');
    expect(empty.get(F)?.settings).toEqual(SHOP);
    expect(apply(taken, { ...put('g'), settings: SHOP }, ...entries)).toBe('route-taken');
    expect(taken.get(F)).toBeUndefined();
  });

  it('make a replica reject the command if they come from a later release', () => {
    expect(() => decodeMetadataCommand(encodeMetadataCommand(putWith(OF_A_LATER_RELEASE)))).toThrow(
      'unknown kind',
    );
  });
});

describe('a function with settings', () => {
  const fn = { ...routed({ uid: 7, name: 'f' }), settings: SHOP };
  const batch = { fence, prevSpecIndex: 1, specIndex: 8, put: [fn], deleted: [] };
  const snapshot = { fence, specIndex: 8, functions: [fn] };
  const reply = { fence, specIndex: 8, record: fn };

  it('reaches a data plane in batches, snapshots and lookups', () => {
    expect(decodeSpecBatch(encodeSpecBatch(batch))).toEqual(batch);
    expect(decodeSpecSnapshot(encodeSpecSnapshot(snapshot))).toEqual(snapshot);
    expect(decodeLookupReply(encodeLookupReply(reply))).toEqual(reply);
  });

  it('is not served once a setting comes from a later release', () => {
    const specs = new SpecReplica();
    const reachable = (): unknown[] =>
      [
        specs.find(F),
        specs.revision(fn.routes[0]?.revision as never),
        specs.hostRoutes.match('shop.test', '/'),
      ].map(Boolean);
    specs.onSnapshot(snapshot);
    expect(reachable()).toEqual([true, true, true]);
    const later = { fence, specIndex: 9, functions: [{ ...fn, specIndex: 9, settings: OF_A_LATER_RELEASE }] };
    specs.onSnapshot(later);
    // The second time, the table has the record already.
    specs.onSnapshot(later);
    expect(reachable()).toEqual([false, false, false]);
  });
});

describe('oldRevisions: public', () => {
  const PUBLIC = { oldRevisions: 'public' } as const;

  it('is not stored in a log of 0.11, and gives the same hash as an omitted setting', () => {
    const closed = new MetadataState();
    apply(closed, putWith({ oldRevisions: 'internal' }), putWith(PUBLIC));
    expect(closed.get(F)?.settings).toBeUndefined();
    const command = putWith(SHOP);
    const [omitted, given] = [new MetadataState(), new MetadataState()];
    apply(omitted, command);
    apply(given, { ...command, settings: { ...SHOP, ...PUBLIC } });
    expect(given.hash()).toBe(omitted.hash());
  });

  it('is stored by an upgraded cluster, and stays when a deployment omits it', () => {
    const state = new MetadataState();
    state.apply(1, { ...putWith(PUBLIC), clusterVersion: CAPABILITIES.publicRevisions });
    apply(state, putWith({}, { version: 2 }));
    expect(state.get(F)?.settings).toEqual(PUBLIC);
  });

  it('is reported as kept, unlike the default', () => {
    expect(keptSettings(PUBLIC, {})).toEqual(['oldRevisions']);
    expect(keptSettings({ oldRevisions: 'internal' }, {})).toEqual([]);
  });
});
