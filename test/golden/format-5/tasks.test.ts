/**
 * The snapshot and the log of release 0.5 (test/fixtures/format-5) have its release commands and processes.
 */
import { expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { decodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { FORMAT_5 } from '../../fixtures/format-5/written.ts';
import { openLog } from '../stored.ts';

it('has a running release command in the snapshot, and its end in the log', async () => {
  const { snapshot, state } = await openLog(FORMAT_5.dataDir);
  const before = MetadataState.restore(decodeMetadataSnapshot(snapshot));
  expect(before.tables.releases.list()).toMatchObject([{ name: 'app', worker: 'w1' }]);
  expect(state.tables.releases.list()).toEqual([]);
});

it('has the release command and the process of each revision', async () => {
  const { state } = await openLog(FORMAT_5.dataDir);
  const app = state.tables.functions.records().find(({ name }) => name === 'app');
  expect(app?.revisions.map(({ spec }) => spec.scaling)).toMatchObject(
    [1, 2].map((count) => ({
      release: 'sh migrate.sh',
      releaseTimeoutMs: 300_000,
      processes: { mailer: { command: 'sh mailer.sh', count, graceMs: 2_000 } },
    })),
  );
});
