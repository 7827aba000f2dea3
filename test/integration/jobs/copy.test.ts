/** The copies of live SQLite databases, and their check in a restore, without restic. */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { beforeEach, expect, it } from 'vitest';
import {
  COPIES,
  readManifest,
  RESTORED_COPIES,
  type StepContext,
} from '../../../src/sandbox/jobs/program/context.ts';
import { copyDatabases } from '../../../src/sandbox/jobs/program/copy.ts';
import { place } from '../../../src/sandbox/jobs/program/restore.ts';
import { HOST_LOCKS } from '../../../src/sandbox/jobs/step-places.ts';
import { temporaryDirectory } from '../../unit/sandbox/fixtures.ts';
import {
  createWithOwnFunction,
  expectLedger,
  expectWholeUpdate,
  startLargeUpdate,
  startWriter,
} from './databases.ts';

let context: StepContext;
let file: string;

beforeEach(() => {
  const site = { volume: temporaryDirectory(), stage: temporaryDirectory(), restic: '', locks: HOST_LOCKS };
  const { signal } = new AbortController();
  context = { ...site, isJailed: true, sharesLocks: true, signal, report: () => undefined };
  file = join(context.volume, 'app');
});

function restoreTo(volume: string): { path: string; check: string }[] {
  renameSync(join(context.stage, COPIES), join(volume, RESTORED_COPIES));
  return place({ markAs: 'original' }, { ...context, volume });
}

it.each([
  ['a busy one with WAL', 'wal', 1],
  ['one without WAL that pauses', 'delete', 300],
])('%s is copied without failing a writer that has no busy timeout', async (_which, mode, pauseMs) => {
  const writer = await startWriter(file, mode, pauseMs, 0);
  const { acknowledged } = writer;
  expect(await copyDatabases(context)).toEqual({ lock: undefined });
  const target = temporaryDirectory();
  expect(restoreTo(target)).toEqual([{ path: 'app', check: 'ok' }]);
  expectLedger(join(target, 'app'), acknowledged);
  expect(readFileSync(join(target, '.baton-volume'), 'utf8')).toBe('original\nused\n');
  expect(writer.failures).toBe(0);
});

it.runIf(process.platform === 'linux').each([
  ['journal_mode = memory', 600],
  ['locking_mode = exclusive', undefined],
])('with %s, a transaction that is partly in the file is not copied in part', async (pragma, commitMs) => {
  await startLargeUpdate(file, pragma, commitMs);
  await copyDatabases(context);
  const target = temporaryDirectory();
  expect(restoreTo(target)).toEqual([{ path: 'app', check: 'ok' }]);
  expectWholeUpdate(join(target, 'app'));
});

it('an index on a function of the application passes, and a closed database gets no files', async () => {
  createWithOwnFunction(file);
  await copyDatabases(context);
  expect(readdirSync(context.volume)).toEqual(['app']);
  expect(restoreTo(temporaryDirectory())).toEqual([{ path: 'app', check: 'ok' }]);
});

it('a database that only its application can check is named as unchecked, and may serve', async () => {
  {
    using database = new DatabaseSync(file);
    database.function('fold', { deterministic: true }, String);
    database.exec("create table t(x, y as (fold(x)) not null); insert into t(x) values ('A')");
  }
  await copyDatabases(context);
  const target = temporaryDirectory();
  expect(restoreTo(target)).toEqual([{ path: 'app', check: 'unchecked' }]);
  expect(readdirSync(target)).toContain('.baton-volume');
});

it('a damaged database is named, and the volume gets no marker', async () => {
  createWithOwnFunction(file);
  writeFileSync(file, readFileSync(file).fill(0xff, 4_096));
  await copyDatabases(context);
  const target = temporaryDirectory();
  expect(restoreTo(target)[0]?.check).not.toBe('ok');
  expect(readdirSync(target)).toEqual(['app']);
});

it('a database is not placed through a link that has replaced its directory', async () => {
  mkdirSync(file);
  createWithOwnFunction(join(file, 'db'));
  await copyDatabases(context);
  const [target, elsewhere] = [temporaryDirectory(), temporaryDirectory()];
  symlinkSync(elsewhere, join(target, 'app'));
  expect(restoreTo(target)).toEqual([
    { path: 'app/db', check: 'its directory was replaced during the backup' },
  ]);
  expect(readdirSync(elsewhere)).toEqual([]);
});

it('lost+found is skipped', async () => {
  mkdirSync(join(context.volume, 'lost+found'));
  createWithOwnFunction(join(context.volume, 'lost+found/db'));
  await copyDatabases(context);
  expect(readManifest(join(context.stage, COPIES))).toMatchObject({ databases: [], faults: [] });
});

it('too many holes are refused', async () => {
  writeFileSync(file, '');
  truncateSync(file, 65 * 2 ** 30);
  await expect(copyDatabases(context)).rejects.toThrow(/sparse files such as app have over 64/);
});

it('a restore also checks a database that appeared during the upload', async () => {
  await copyDatabases(context);
  const target = temporaryDirectory();
  createWithOwnFunction(join(target, 'late'));
  expect(restoreTo(target)).toEqual([{ path: 'late', check: 'ok' }]);
});
