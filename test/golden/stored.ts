/** Opens the data directories and backups of test/fixtures without processes. */
import { closeSync, cpSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { FileLogStore } from '../../src/adapters/log-file/log-file.ts';
import { decodeEntry, readBackup } from '../../src/api/resources/backups/backup-file.ts';
import { MetadataState } from '../../src/core/metadata/metadata-state.ts';
import type { BackupEntry } from '../../src/core/model/metadata.ts';
import { assert } from '../../src/lib/assert.ts';
import { decodeMetadataCommand, decodeMetadataSnapshot } from '../../src/wire/metadata-codec.ts';

export interface OpenedLog {
  readonly snapshot: Uint8Array;
  /** Those after the snapshot. */
  readonly entries: readonly Uint8Array[];
  /** Of their commands, sorted. */
  readonly kinds: readonly string[];
  readonly state: MetadataState;
}

export interface OpenedBackup {
  readonly entries: readonly BackupEntry[];
  readonly artifacts: ReadonlyMap<string, Buffer>;
}

/** It is removed when the test ends. */
export function copyOf(directory: string): string {
  const copy = mkdtempSync(join(tmpdir(), 'baton-stored-'));
  onTestFinished(() => rmSync(copy, { recursive: true, force: true }));
  cpSync(directory, copy, { recursive: true });
  return copy;
}

/** Opens a copy, because opening a store writes to it. */
export async function openLog(dataDir: string): Promise<OpenedLog> {
  const store = new FileLogStore(copyOf(join(dataDir, 'log')));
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
  return { snapshot, entries: opened.entries.map(({ data }) => data), kinds: [...kinds].toSorted(), state };
}

export async function openBackup(path: string): Promise<OpenedBackup> {
  const file = openSync(path, 'r');
  onTestFinished(() => closeSync(file));
  const backup = await readBackup(file, path, () => undefined);
  const { tokens, functions, dataKeys, secrets, keys, certificates, acme, quotas, audit, artifacts } = backup;
  const parts = [...functions.values(), dataKeys ?? [], ...secrets.values()].flat();
  const extents = [
    ...tokens.values(),
    ...parts.map(({ entry }) => entry),
    ...keys,
    ...certificates,
    ...acme,
    ...quotas.values(),
    ...audit,
    ...backup.receivers,
    ...backup.schedules,
  ];
  return {
    entries: extents.map((extent) => decodeEntry(extent.subarray())),
    artifacts: new Map([...artifacts].map(([digest, extent]) => [digest, extent.subarray()])),
  };
}

/** The hash covers request ids, so these are fixed, as in the scripts that wrote the fixtures. */
export function restoredState({ entries }: OpenedBackup): MetadataState {
  const state = new MetadataState();
  for (const entry of entries) {
    const index = state.appliedIndex + 1;
    state.apply(index, { ...entry, requestId: { base: 0, nonce: `${index}` } });
  }
  return state;
}

export const restoredHash = (backup: OpenedBackup): string => restoredState(backup).hash();
