/**
 * The data directories and the backup of releases 0.3 and later (test/fixtures/format-*) give the state that
 * each release reported.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { membershipCodec } from '../../../src/wire/membership-codec.ts';
import { decodeMetadataSnapshot, encodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { FORMAT_3, HOSTS } from '../../fixtures/format-3/written.ts';
import { FORMAT_4 } from '../../fixtures/format-4/written.ts';
import { FORMAT_5 } from '../../fixtures/format-5/written.ts';
import { FORMAT_6 } from '../../fixtures/format-6/written.ts';
import { FORMAT_7 } from '../../fixtures/format-7/written.ts';
import { FORMAT_11 } from '../../fixtures/format-11/written.ts';
import { FORMAT_12 } from '../../fixtures/format-12/written.ts';
import { FORMATS, WITH_VOLUME } from '../../fixtures/formats/all.ts';
import { isPreview } from '../../fixtures/formats/written.ts';
import { openBackup, openLog, restoredHash } from '../stored.ts';

describe.each([
  {
    name: 'a local cluster of 0.3',
    dataDir: FORMAT_3.dataDir,
    applied: FORMAT_3.reported.cluster,
    kinds: [
      'create-key',
      'create-token',
      'no-op',
      'note-call-store',
      'put-function',
      'put-secrets',
      'revoke-key',
      'revoke-token',
      'route-function',
    ],
  },
  {
    name: 'a replica host of 0.3',
    dataDir: join(HOSTS, 'replica', 'state', 'control-plane'),
    applied: FORMAT_3.reported.hosts,
    kinds: ['create-token', 'edit-hosts'],
  },
  {
    name: 'a local cluster of 0.4',
    dataDir: FORMAT_4.dataDir,
    applied: FORMAT_4.reported.cluster,
    kinds: [
      'add-audit',
      'create-key',
      'create-token',
      'delete-function',
      'delete-quota',
      'edit-https',
      'note-call-store',
      'put-function',
      'put-processes',
      'put-quota',
      'put-secrets',
      'revoke-key',
      'revoke-token',
      'route-function',
    ],
  },
  {
    name: 'a local cluster of 0.5',
    dataDir: FORMAT_5.dataDir,
    applied: FORMAT_5.reported.cluster,
    kinds: [
      'add-audit',
      'claim-task',
      'create-key',
      'create-token',
      'end-release',
      'note-call-store',
      'put-function',
      'put-secrets',
      'revoke-key',
      'revoke-token',
      'route-function',
    ],
  },
  {
    name: 'a local cluster of 0.6',
    dataDir: FORMAT_6.dataDir,
    applied: FORMAT_6.reported.cluster,
    kinds: [
      'add-audit',
      'claim-task',
      'create-key',
      'create-token',
      'end-release',
      'note-call-store',
      'put-function',
      'put-secrets',
      'revoke-key',
      'revoke-token',
      'route-function',
    ],
  },
  {
    name: 'a local cluster of 0.7',
    dataDir: FORMAT_7.dataDir,
    applied: FORMAT_7.reported.cluster,
    kinds: [
      'add-audit',
      'create-key',
      'create-token',
      'edit-upkeep',
      'note-call-store',
      'put-function',
      'put-secrets',
      'revoke-key',
      'revoke-token',
      'route-function',
    ],
  },
  ...WITH_VOLUME.filter((format) => format !== FORMAT_12).map(({ release, dataDir, reported }) => ({
    name: `a local cluster of ${release}`,
    dataDir,
    applied: reported.cluster,
    kinds: [
      'add-audit',
      ...(release === FORMAT_11.release ? ['begin-command'] : []),
      'create-key',
      'create-token',
      'edit-upkeep',
      'note-call-store',
      'put-function',
      'put-secrets',
      'revoke-key',
      'revoke-token',
      'route-function',
    ],
  })),
  {
    name: 'a local cluster of 0.12',
    dataDir: FORMAT_12.dataDir,
    applied: FORMAT_12.reported.cluster,
    kinds: [
      'add-audit',
      'begin-command',
      'claim-task',
      'create-key',
      'create-token',
      'delete-function',
      'delete-preview',
      'edit-upkeep',
      'end-release',
      'note-call-store',
      'put-function',
      'put-secrets',
      'revoke-key',
      'revoke-token',
      'route-function',
    ],
  },
])('the data directory of $name', ({ dataDir, applied, kinds }) => {
  it('has the same state hash after its snapshot and its log', async () => {
    const opened = await openLog(dataDir);
    expect(opened.kinds).toEqual(kinds);
    expect({ appliedIndex: opened.state.appliedIndex, stateHash: opened.state.hash() }).toEqual(applied);
  });

  it('has a snapshot that is written again with the same bytes', async () => {
    const { snapshot } = await openLog(dataDir);
    const membership = membershipCodec.find(snapshot);
    const state = MetadataState.restore(decodeMetadataSnapshot(snapshot));
    const first = membership === undefined ? [] : [membershipCodec.encode(membership)];
    expect(Buffer.concat([...first, encodeMetadataSnapshot(state.snapshot())])).toEqual(
      Buffer.from(snapshot),
    );
  });
});

it('finds three replicas in the snapshot of 0.3, and the removal of two in its log', async () => {
  const { snapshot, entries } = await openLog(FORMAT_3.dataDir);
  const [first, ...later] = [snapshot, ...entries].flatMap((data) => membershipCodec.find(data) ?? []);
  expect(first).toMatchObject({ members: ['r1', 'r2', 'r3'].map((id) => ({ id, isLearner: false })) });
  expect(later.at(-1)).toMatchObject({ members: [{ id: 'r1' }] });
  expect(later.at(-1)?.removed.toSorted()).toEqual(['r2', 'r3']);
});

it('keeps the defaults that each revision of 0.11 has stored', async () => {
  const { state } = await openLog(FORMAT_11.dataDir);
  const stored = state
    .list()
    .map(({ name, revisions }) => [name, revisions.map(({ spec }) => spec.sandbox.defaults)]);
  expect(Object.fromEntries(stored)).toMatchObject({
    'defaults-4': ['0.4'],
    'defaults-9': ['0.9'],
    'defaults-10': ['0.10'],
    adopted: ['0.5', '0.11'],
    returned: ['0.6', '0.11'],
    notes: ['0.8', '0.11'],
    jobs: ['0.11'],
  });
});

describe.each(FORMATS)('the backup of $release', ({ dataDir, backup, reported }) => {
  it('gives the same state hash', async () => {
    expect(restoredHash(await openBackup(backup))).toBe(reported.restoredHash);
  });

  it('has the same entries and artifacts as a backup of the data directory', async () => {
    const { state } = await openLog(dataDir);
    const { entries, artifacts } = await openBackup(backup);
    const kept = [...state.backup()].filter((entry) => !('name' in entry && isPreview(entry.name)));
    expect(new Set(kept)).toEqual(new Set(entries));
    const stored = [...state.artifacts()].map(
      (digest) => [digest, readFileSync(join(dataDir, 'artifacts', digest))] as const,
    );
    expect(new Map(stored)).toEqual(artifacts);
  });
});
