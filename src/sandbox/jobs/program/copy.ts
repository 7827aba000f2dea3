/**
 * The first step of a backup: copies each SQLite database as one committed state. There are two ways.
 *
 * - A quiet copy takes the files without a lock, and counts only if none of them has changed meanwhile. It
 *   is then the state that a crash would leave, from which SQLite recovers. With `journal_mode` OFF or
 *   MEMORY it could not, so without a journal the copy counts only if no transaction is writing.
 * - A copy of the pages reads them in one transaction. With WAL that disturbs nobody. Without, it locks
 *   writers out, and fails those that have no busy timeout, so it is the last resort.
 */
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
  type BigIntStats,
} from 'node:fs';
import { join } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { explain } from '../../../lib/errors.ts';
import { sizeText } from '../../../lib/quantities.ts';
import { sleep } from '../../../lib/waiting.ts';
import { systemClock } from '../../../os/clock.ts';
import { openDescriptor } from '../../../os/descriptor.ts';
import { diskSpace } from '../../../os/disk.ts';
import { textOf } from '../../../os/kernel-files.ts';
import type { Steps } from '../steps.ts';
import {
  COPIES,
  DATABASE_ENDS,
  MANIFEST,
  printable,
  RESERVE_BYTES,
  type ListedDatabase,
  type Manifest,
  type StepContext,
} from './context.ts';
import { hasPlainFiles, READ_ONLY, scan, statsOf, type FoundDatabase } from './scan.ts';

const QUIET_TRIES = 3;
const BETWEEN_TRIES_MS = 130;
/** A second change within one tick of the kernel's clock leaves a file's ctime as it is. */
const TICK_MS = 20;
const CHUNK_BYTES = 1_048_576;
const BUSY_MS = 5_000;
/** The locks of NFS, SMB, CIFS, FUSE, Ceph and 9P may not reach other hosts, nor does WAL (statfs(2)). */
const REMOTE_FILE_SYSTEMS = new Set([0x6969, 0xfe534d42, 0xff534d42, 0x65735546, 0xc36400, 0x1021997]);
/** The last byte of SQLite's shared range, which only an EXCLUSIVE lock takes for writing (os_unix.c). */
const LAST_SHARED_BYTE = 0x400001ff;

interface Copy {
  readonly from: string;
  readonly to: string;
  readonly canLock: boolean;
  readonly locks: string;
  readonly onBytes: (bytes: number) => void;
}

export async function copyDatabases(context: StepContext): Promise<Steps['copy']['output']> {
  const { volume, stage, locks, report, signal } = context;
  const directory = join(stage, COPIES);
  mkdirSync(directory);
  const { databases: found, faults } = scan(volume, () => report('copying'));
  const canLock = context.sharesLocks && !REMOTE_FILE_SYSTEMS.has(statfsSync(volume).type);
  const totalBytes = found.reduce((sum, { stats }) => sum + stats.size, 0);
  const databases: ListedDatabase[] = [];
  let doneBytes = 0;
  let lock: Steps['copy']['output']['lock'];
  for (const database of found) {
    signal.throwIfAborted();
    const { path, stats } = database;
    const name = String(databases.length);
    const onBytes = (bytes: number): void =>
      report('copying', doneBytes + Math.min(bytes, stats.size), totalBytes);
    const copy = { from: join(volume, path), to: join(directory, name), canLock, locks, onBytes };
    const listed = { path, uid: stats.uid, gid: stats.gid, mode: stats.mode & 0o777, mtimeMs: stats.mtimeMs };
    try {
      demandRoom(copy, stage);
      const ms = await copyDatabase(database, copy);
      if (ms > (lock?.ms ?? 0)) lock = { path: printable(path), ms };
      databases.push({ ...listed, copy: name });
    } catch (error) {
      discard(copy);
      if (statsOf(copy.from) === undefined) continue;
      faults.push(`database ${printable(path)} has no consistent copy: ${printable(explain(error), 200)}`);
      databases.push(listed);
    }
    report('copying', (doneBytes += stats.size), totalBytes);
  }
  const { uid, gid, mode } = statSync(volume);
  const manifest: Manifest = { top: { uid, gid, mode: mode & 0o7777 }, databases, faults };
  writeFileSync(join(directory, MANIFEST), JSON.stringify(manifest));
  return { lock };
}

function demandRoom({ from }: Copy, stage: string): void {
  const bytes = DATABASE_ENDS.reduce((sum, end) => sum + (statsOf(from + end)?.size ?? 0), RESERVE_BYTES);
  const { freeBytes } = diskSpace(stage);
  if (freeBytes < bytes)
    throw new Error(
      `it needs ${sizeText(bytes)} on the worker’s disk, which has ${sizeText(freeBytes)} free`,
    );
}

/** @returns for how long writers were locked out, in ms */
async function copyDatabase({ isWal }: FoundDatabase, copy: Copy): Promise<number> {
  const canOpen = copy.canLock && hasPlainFiles(copy.from);
  // Opening a WAL database that nobody has open would create files in the volume.
  const isOpenWal = (): boolean => isWal && statsOf(`${copy.from}-shm`) !== undefined;
  if (canOpen && isOpenWal()) {
    try {
      await copyPages(copy);
      return 0;
    } catch {
      // Its process may have crashed, or hold an exclusive lock.
    }
  }
  for (let tries = 1; tries <= QUIET_TRIES; tries++) {
    if (await copyIfQuiet(copy)) return 0;
    await sleep(systemClock, BETWEEN_TRIES_MS);
  }
  if (!canOpen) throw new Error('it keeps changing, and cannot be locked under gVisor or on a file server');
  const lockedMs = await copyPages(copy);
  return isWal ? 0 : lockedMs;
}

function discard({ to }: Copy): void {
  for (const end of [...DATABASE_ENDS, '-shm']) rmSync(to + end, { force: true });
}

/** @returns the duration of its transaction */
async function copyPages(copy: Copy): Promise<number> {
  discard(copy);
  using database = new DatabaseSync(copy.from, { readOnly: true, timeout: BUSY_MS });
  database.exec('begin; pragma schema_version');
  const lockedAt = performance.now();
  // In several steps, each write would restart the copy.
  await backup(database, copy.to, { rate: 2 ** 31 - 1 });
  return Math.ceil(performance.now() - lockedAt);
}

/** Each file is opened anew, because NFS refreshes its attributes only then. Undefined: there is none. */
function withFile<T>(path: string, use: (descriptor: number, stats: BigIntStats) => T): T | undefined {
  if (statsOf(path)?.isFile() !== true) return undefined;
  using file = openDescriptor(path, READ_ONLY);
  return use(file.fd, fstatSync(file.fd, { bigint: true }));
}

const statesOf = (database: string): (BigIntStats | undefined)[] =>
  DATABASE_ENDS.map((end) => withFile(database + end, (_descriptor, stats) => stats));

const stampOf = (states: readonly (BigIntStats | undefined)[]): string =>
  states.map((stats) => stats && `${stats.ino} ${stats.size} ${stats.ctimeNs}`).join();

/** Returns the time until a further change would show in the ctime. Some file systems count in seconds. */
function settlingMs(stats: BigIntStats | undefined, isOwnClock: boolean): number {
  if (stats === undefined) return 0;
  const tickMs = stats.ctimeNs % 1_000_000_000n === 0n ? 1_000 + TICK_MS : TICK_MS;
  return isOwnClock ? Math.min(tickMs, Number(stats.ctimeMs) + tickMs - Date.now()) : tickMs;
}

/**
 * Whether the file may have part of a transaction that no journal can undo. SQLite holds an EXCLUSIVE lock
 * from a transaction's first write to the file until its end (https://www.sqlite.org/lockingv3.html).
 * Reading the kernel's list takes no lock. Its device numbers are not those of stat(2) on every file system.
 */
function mayBeTorn([file, ...journals]: readonly (BigIntStats | undefined)[], { locks }: Copy): boolean {
  if (journals.some((stats) => stats !== undefined)) return false;
  return new RegExp(` WRITE .*:${file?.ino} \\d+ ${LAST_SHARED_BYTE}$`, 'm').test(textOf(locks));
}

async function copyIfQuiet(copy: Copy): Promise<boolean> {
  const { from, to, canLock, onBytes } = copy;
  discard(copy);
  try {
    const states = statesOf(from);
    const isQuiet = (): boolean => stampOf(statesOf(from)) === stampOf(states);
    const waitMs = Math.max(...states.map((stats) => settlingMs(stats, canLock)));
    if (waitMs > 0) await sleep(systemClock, waitMs);
    const goesOn = (bytes: number): boolean => {
      onBytes(bytes);
      return isQuiet();
    };
    for (const end of DATABASE_ENDS)
      withFile(from + end, (source, { size }) => copyBytes(source, Number(size), to + end, goesOn));
    return states[0] !== undefined && !mayBeTorn(states, copy) && isQuiet();
  } catch (error) {
    // A journal comes and goes with each transaction.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

function copyBytes(source: number, size: number, to: string, goesOn: (bytes: number) => boolean): void {
  const chunk = Buffer.allocUnsafe(Math.min(size, CHUNK_BYTES));
  const target = openSync(to, 'wx', 0o600);
  try {
    for (let at = 0, count = -1; at < size && count !== 0 && goesOn(at); at += count) {
      count = readSync(source, chunk, 0, chunk.length, at);
      writeFileSync(target, chunk.subarray(0, count));
    }
  } finally {
    closeSync(target);
  }
}
