/** Specifies which deployments and changes of traffic the replicated state rejects because of a quota. */
import { expect, it } from 'vitest';
import { refusal } from '../../../src/control-plane/raft/refusals.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { CAPABILITIES } from '../../../src/core/model/capabilities.ts';
import type { MetadataCommand, PutFunction } from '../../../src/core/model/metadata.ts';
import type { QuotaLimits, QuotaResource } from '../../../src/core/model/cluster/quota.ts';
import { decodeMetadataSnapshot, encodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { functionSpec } from '../../fixtures/functions.ts';
import { artifactOf, put, remove, route, type PutOptions } from './commands.ts';

function quota(limits: QuotaLimits, unlimited: QuotaResource[] = []): MetadataCommand {
  return { kind: 'put-quota', requestId: put('a').requestId, prefix: 'a-', limits, unlimited };
}

function deploy(name: string, min: number, options: PutOptions = {}): PutFunction {
  const sandbox = {
    artifact: artifactOf(options.version ?? 1),
    resources: { cpuMillis: 500, memoryMiB: 1_024 },
  };
  return { ...put(name, options), spec: functionSpec({ sandbox, scaling: { min } }) };
}

/**
 * Applies each command both to a live state and to one restored from its snapshot, which must agree. It
 * returns the last command's quota error, or an empty string.
 */
function errorOf(...commands: MetadataCommand[]): string {
  const live = new MetadataState();
  let error = '';
  for (const [at, command] of commands.entries()) {
    const restored = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(live.snapshot())));
    const { outcome } = live.apply(at + 1, command);
    expect(restored.apply(at + 1, command).outcome).toEqual(outcome);
    expect(restored.hash()).toBe(live.hash());
    const refused = outcome?.kind === 'over-quota' ? refusal(outcome, 'it') : undefined;
    error = refused === undefined ? '' : `${refused.message}: ${refused.hint}`;
  }
  return error;
}

it('a quota rejects a minimum that does not fit beside those of other functions, and gives the figures', () => {
  const before = [deploy('a-1', 3), deploy('b-1', 9), quota({ memoryMiB: 8_192 })];
  expect(errorOf(...before, deploy('a-2', 5))).toBe('');
  expect(errorOf(...before, deploy('a-2', 6))).toBe(
    'it exceeds the memory quota of a-: it needs at least 6Gi, the min of other functions takes 3Gi, and the quota is 8Gi: lower min or memory, or raise the quota: baton quota set a- --memory 9Gi',
  );
});

it('a quota rejects a revision that could never run, even without a minimum or traffic', () => {
  expect(errorOf(quota({ cpuMillis: 400 }), deploy('a-1', 0))).toContain(
    'at least 0.5, and the quota is 0.4',
  );
  expect(errorOf(quota({ sandboxes: 2 }), deploy('a-1', 0), deploy('a-1', 3, { percent: 0 }))).toContain(
    'at least 3',
  );
});

it('a quota limits the number of functions, and a deletion frees a place', () => {
  const full = [quota({ functions: 1 }), deploy('a-1', 0)];
  expect(errorOf(...full, deploy('a-2', 0))).toContain('it allows 1 functions, and has 1');
  expect(errorOf(...full, deploy('a-1', 1))).toBe('');
  expect(errorOf(...full, remove('a-1'), deploy('a-2', 0))).toBe('');
});

it('a quota counts the minimum of each revision in a traffic split, but never rejects a rollback', () => {
  const two = [deploy('a-1', 3), deploy('a-1', 2), quota({ sandboxes: 2 })];
  expect(errorOf(...two, route('a-1', { routes: { 1: 50, 2: 50 } }))).toContain('at least 5');
  expect(errorOf(...two, route('a-1', { routes: 'back' }))).toBe('');
});

it('a lowered quota still accepts deployments that request no more than before', () => {
  const over = [deploy('a-1', 5), quota({ sandboxes: 2 })];
  expect(errorOf(...over, deploy('a-1', 5, { version: 2 }))).toBe('');
  expect(errorOf(...over, deploy('a-1', 6))).toContain('at least 6');
});

it('a change of a quota keeps the limits that it does not name', () => {
  const both = [quota({ sandboxes: 1 }), quota({ functions: 9 })];
  expect(errorOf(...both, deploy('a-1', 2))).toContain('sandboxes quota');
  expect(errorOf(...both, quota({}, ['sandboxes']), deploy('a-1', 2))).toBe('');
});

it('a quota for the prefix a- counts a preview of the function a only until the cluster has left release 0.4', () => {
  const full = [quota({ functions: 1 }), { ...deploy('a--pr-1', 0), clusterVersion: 8 }];
  expect(errorOf(...full, deploy('a-1', 0))).toContain('it allows 1 functions, and has 1');
  const upgraded = { ...deploy('a-1', 0), clusterVersion: CAPABILITIES.previewOwners };
  expect(errorOf(...full, upgraded)).toBe('');
  expect(errorOf(...full, upgraded, deploy('a--pr-2', 0))).toBe('');
  expect(errorOf(...full, upgraded, deploy('a-1--pr-2', 0))).toContain('it allows 1 functions, and has 1');
});
