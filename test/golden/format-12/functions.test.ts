/**
 * The snapshot, the log and the backup of release 0.12 (test/fixtures/format-12) have the keys that its
 * leader derived, the processes of a Procfile, and the outcomes of its commands.
 */
import { describe, expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { FunctionRecord } from '../../../src/core/model/function.ts';
import { asDeclared, isDerived } from '../../../src/core/model/functions/one-instance.ts';
import { isUncounted, lineKey } from '../../../src/core/model/functions/procfile.ts';
import { assert } from '../../../src/lib/assert.ts';
import { decodeMetadataCommand, decodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { FORMAT_12 } from '../../fixtures/format-12/written.ts';
import { openBackup, openLog, restoredState } from '../stored.ts';

const replayed = async (): Promise<MetadataState> => (await openLog(FORMAT_12.dataDir)).state;
const restored = async (): Promise<MetadataState> => restoredState(await openBackup(FORMAT_12.backup));

async function inSnapshot(): Promise<MetadataState> {
  const { snapshot } = await openLog(FORMAT_12.dataDir);
  return MetadataState.restore(decodeMetadataSnapshot(snapshot));
}

function recordOf(state: MetadataState, name: string): FunctionRecord {
  const record = state.list().find((one) => one.name === name);
  assert(record !== undefined, `the fixture has the function ${name}`);
  return record;
}

/** Returns the names of the latest revision's processes, by their state. */
function linesOf({ revisions, finished = [] }: FunctionRecord): Record<'uncounted' | 'finished', string[]> {
  const scaling = revisions.at(-1)?.spec.scaling;
  assert(scaling !== undefined, 'a function has a revision');
  const names = Object.keys(scaling.processes ?? {}).toSorted();
  return {
    uncounted: names.filter((name) => isUncounted(scaling, name)),
    finished: names.filter((name) => finished.includes(lineKey(scaling, name))),
  };
}

describe.each([
  ['data directory', replayed],
  ['backup', restored],
])('the %s', (_source, open) => {
  it('tells a stopFirst that was derived from a volume from a stated one', async () => {
    const state = await open();
    const keysOf = (name: string): object[] =>
      recordOf(state, name).revisions.map(({ spec }) => ({
        isDerived: isDerived(spec),
        stored: [spec.routing.stopFirst, spec.scaling.max],
        declared: [asDeclared(spec).routing.stopFirst, asDeclared(spec).scaling.max],
      }));
    const derived = { isDerived: true, stored: [true, 1], declared: [undefined, 0] };
    expect(keysOf('notes')).toEqual([derived, derived]);
    expect(keysOf('limited')).toEqual([{ ...derived, declared: [undefined, 1] }]);
    expect(keysOf('stated')).toEqual([{ isDerived: false, stored: [true, 1], declared: [true, 1] }]);
    expect(keysOf('shared')).toEqual([{ isDerived: false, stored: [false, 0], declared: [false, 0] }]);
    expect(keysOf('one-file')).toEqual([
      { isDerived: false, stored: [undefined, 0], declared: [undefined, 0] },
    ]);
  });

  it('has the lines of a Procfile with and without a count, and those that have finished', async () => {
    const app = recordOf(await open(), 'app');
    expect(app.revisions.at(-1)?.spec.scaling).toMatchObject({
      release: 'sh task.sh',
      processes: {
        mailer: { command: 'sh worker.sh', count: 2 },
        indexer: { count: 1 },
        paused: { count: 0 },
        clock: { count: 1 },
        import: { command: 'sh task.sh', count: 1 },
        purge: { count: 1 },
        seed: { count: 0 },
      },
    });
    expect(linesOf(app)).toEqual({ uncounted: ['clock', 'import', 'purge'], finished: ['import', 'purge'] });
  });

  it('has old revisions that are public', async () => {
    expect(recordOf(await open(), 'open').settings).toMatchObject({ oldRevisions: 'public' });
  });
});

it('has one finished line in the snapshot, so the other is in the log', async () => {
  expect(linesOf(recordOf(await inSnapshot(), 'app')).finished).toEqual(['import']);
});

it('has the fallback of a rollback whose revision did not start', async () => {
  for (const state of [await inSnapshot(), await replayed()]) {
    const { revisions, routes, settled } = recordOf(state, 'fallback');
    const [broken, serving] = revisions.map(({ id }) => [{ revision: id, percent: 100 }]);
    expect(routes).toEqual(broken);
    expect(settled).toMatchObject({ routes: serving, isChoice: true, hasFailed: true });
  }
});

it('has the values that commands chose, and a command after a failed start', async () => {
  const commands = (await openLog(FORMAT_12.dataDir)).entries.map((data) => decodeMetadataCommand(data));
  const orders = commands.flatMap((command) => ('order' in command ? (command.order ?? []) : []));
  expect(orders.flatMap(({ stated = [] }) => stated)).toContain('oldRevisions');
  expect(orders.some(({ unstartedAt }) => unstartedAt !== undefined)).toBe(true);
});

it('has the deletions of previews', async () => {
  const deleted = (state: MetadataState): string[] =>
    (state.snapshot().choices ?? []).filter(({ name }) => name.includes('*')).map(({ name }) => name);
  expect(deleted(await inSnapshot())).toEqual(['*--pr-1']);
  expect(deleted(await replayed())).toEqual(['*--pr-1', '*--pr-2']);
});
