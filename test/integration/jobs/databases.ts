/** SQLite databases for the tests of backups: a live writer in a process of its own, and its ledger. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { DatabaseSync } from 'node:sqlite';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';

const WRITER = fileURLToPath(new URL('writer.mjs', import.meta.url));

export interface Writer {
  acknowledged: number;
  failures: number;
}

function startNode(...args: string[]): ChildProcessWithoutNullStreams {
  const child = spawn(process.execPath, args);
  onTestFinished(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  });
  return child;
}

export async function startWriter(
  file: string,
  mode: string,
  pauseMs: number,
  busyMs: number,
): Promise<Writer> {
  const child = startNode(WRITER, file, mode, `${pauseMs}`, `${busyMs}`);
  const writer = { acknowledged: 0, failures: 0 };
  const lines = createInterface({ input: child.stdout }).on('line', (line) => {
    if (line === 'failed') writer.failures++;
    else writer.acknowledged = Number(line);
  });
  await once(lines, 'line');
  return writer;
}

/** Checks that the file is one committed state of a writer, with at least this many transfers. */
export function expectLedger(file: string, acknowledged: number): void {
  using database = new DatabaseSync(file);
  const row = database.prepare('select amount, (select count(*) from transfer) as count from account').get();
  expect(row?.['amount']).toBe(row?.['count']);
  expect(row?.['count']).toBeGreaterThanOrEqual(acknowledged);
}

/**
 * Starts a process that changes all rows in one transaction, and keeps the database open. The changes exceed
 * its cache, so a part of them is in the file before the commit.
 * @param commitMs undefined: it never commits
 */
export async function startLargeUpdate(file: string, pragma: string, commitMs?: number): Promise<void> {
  const sql = `pragma ${pragma}; pragma cache_size = 10; create table t(x, filler);
    with recursive n(i) as (select 1 union all select i + 1 from n where i < 500)
    insert into t select 0, zeroblob(1000) from n; begin; update t set x = 1`;
  // SQLite's defensive mode ignores `journal_mode = off`.
  const script = `const { DatabaseSync } = require('node:sqlite');
    globalThis.database = new DatabaseSync(${JSON.stringify(file)}, { defensive: false });
    database.exec(${JSON.stringify(sql)});
    ${commitMs === undefined ? '' : `setTimeout(() => database.exec('commit'), ${commitMs});`}
    process.stdin.resume();
    console.log('open');`;
  await once(startNode('-e', script).stdout, 'data');
}

export function expectWholeUpdate(file: string): void {
  using database = new DatabaseSync(file);
  expect(database.prepare('select count(*) as rows from t group by x').all()).toEqual([{ rows: 500 }]);
}

/** Its index needs a function that only its application has. */
export function createWithOwnFunction(file: string): void {
  using database = new DatabaseSync(file);
  database.function('fold', { deterministic: true }, (text) => String(text).toLowerCase());
  database.exec(
    "pragma journal_mode = wal; create table t(x); create index i on t(fold(x)); insert into t values ('A')",
  );
}
