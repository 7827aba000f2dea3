/**
 * The data directory and the backup of release 0.2 (test/fixtures/format-2) give the state that the release
 * reported.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { decodeMetadataSnapshot, encodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { BACKUP, CLUSTER, reported } from '../../fixtures/format-2/written.ts';
import { openBackup, openLog, restoredHash } from '../stored.ts';

const DATA = join(CLUSTER, 'r1', 'data');

it('computes the same state hash from the snapshot and the log', async () => {
  const { kinds, state } = await openLog(DATA);
  expect(kinds).toEqual([
    'create-token',
    'delete-function',
    'put-function',
    'restore-revision',
    'revoke-token',
    'route-function',
  ]);
  expect(state.appliedIndex).toBe(reported.appliedIndex);
  expect(state.hash()).toBe(reported.stateHash);
});

it('writes the snapshot again with the same bytes', async () => {
  const { snapshot } = await openLog(DATA);
  const state = MetadataState.restore(decodeMetadataSnapshot(snapshot));
  expect(Buffer.from(encodeMetadataSnapshot(state.snapshot()))).toEqual(Buffer.from(snapshot));
});

it('computes the same state hash from the backup', async () => {
  expect(restoredHash(await openBackup(BACKUP))).toBe(reported.restoredHash);
});

it('makes a backup of the data directory with the same entries and artifacts', async () => {
  const { state } = await openLog(DATA);
  const { entries, artifacts } = await openBackup(BACKUP);
  expect([...state.backup()]).toEqual(entries);
  const stored = [...state.artifacts()].map(
    (digest) => [digest, readFileSync(join(DATA, 'artifacts', digest))] as const,
  );
  expect(new Map(stored)).toEqual(artifacts);
});
