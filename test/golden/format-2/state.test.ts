/** The data directory and the backup of release 8021aab (test/fixtures/format-2) give the state that the release reported. */
import { closeSync, cpSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { FileLogStore } from '../../../src/adapters/log-file/log-file.ts';
import { decodeEntry, readBackup } from '../../../src/api/resources/backup-file.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { BackupEntry } from '../../../src/core/model/metadata.ts';
import { assert } from '../../../src/lib/assert.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { BACKUP, CLUSTER, reported } from '../../fixtures/format-2/written.ts';

const DATA = join(CLUSTER, 'r1', 'data');

/** Opens a copy, because opening a store writes to it. */
async function openData(): Promise<{ snapshot: Uint8Array; kinds: Set<string>; state: MetadataState }> {
  const copy = mkdtempSync(join(tmpdir(), 'baton-format-2-'));
  onTestFinished(() => rmSync(copy, { recursive: true, force: true }));
  cpSync(join(DATA, 'log'), copy, { recursive: true });
  const store = new FileLogStore(copy);
  const opened = await store.open();
  await store.close();
  assert(opened.kind === 'ready' && opened.snapshot !== undefined, 'the fixture has a snapshot');
  const snapshot = opened.snapshot.data;
  const state = MetadataState.restore(decodeMetadataSnapshot(snapshot));
  const kinds = new Set<string>();
  for (const { index, data } of opened.entries) {
    const command = decodeMetadataCommand(data);
    kinds.add(command.kind);
    state.apply(index, command);
  }
  return { snapshot, kinds, state };
}

async function openBackup(): Promise<{ entries: BackupEntry[]; artifacts: Map<string, Buffer> }> {
  const file = openSync(BACKUP, 'r');
  onTestFinished(() => closeSync(file));
  const { tokens, functions, artifacts } = await readBackup(file, BACKUP, () => undefined);
  const extents = [...tokens.values(), ...[...functions.values()].flat().map(({ entry }) => entry)];
  return {
    entries: extents.map((extent) => decodeEntry(extent.subarray())),
    artifacts: new Map([...artifacts].map(([digest, extent]) => [digest, extent.subarray()])),
  };
}

it('computes the same state hash from the snapshot and the log', async () => {
  const { kinds, state } = await openData();
  expect([...kinds].toSorted()).toEqual([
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
  const { snapshot } = await openData();
  const state = MetadataState.restore(decodeMetadataSnapshot(snapshot));
  expect(Buffer.from(encodeMetadataSnapshot(state.snapshot()))).toEqual(Buffer.from(snapshot));
});

it('computes the same state hash from the backup', async () => {
  const state = new MetadataState();
  for (const entry of (await openBackup()).entries) {
    const index = state.appliedIndex + 1;
    state.apply(index, { ...entry, requestId: { base: 0, nonce: `${index}` } });
  }
  expect(state.hash()).toBe(reported.restoredHash);
});

it('makes a backup of the data directory with the same entries and artifacts', async () => {
  const { state } = await openData();
  const { entries, artifacts } = await openBackup();
  expect([...state.backup()]).toEqual(entries);
  const stored = [...state.artifacts()].map(
    (digest) => [digest, readFileSync(join(DATA, 'artifacts', digest))] as const,
  );
  expect(new Map(stored)).toEqual(artifacts);
});
