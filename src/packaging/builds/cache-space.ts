/** Bounds the build cache, and empties it when its disk is full. An entry that a running process has opened is never removed. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, statfsSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { entriesOf } from '../files/own-files.ts';
import { headOf, statOf } from '../files/source.ts';

const MIB = 1_048_576;
const UNUSED_MS = 14 * 86_400_000;
/** The entries that are not in use may have this many bytes, and this share of their disk. */
const MAX_BYTES = 2_048 * MIB;
const MAX_SHARE = 0.1;
const ENTRY = /^.*-[\da-f]{16}$/;
export const LOCK = 'lock';
export const STATE = 'state.json';
/** Searches for a project's root end at this directory. Its time is that of the entry's last use. */
const MARKER = '.git';
/** This directory has an empty file for each process that has opened the entry. */
const USERS = 'users';
/** The entry's bytes, measured once after each use. */
const SIZE = 'size';

export function markUsed(entry: string): void {
  for (const name of [MARKER, USERS]) mkdirSync(join(entry, name), { recursive: true });
  for (const { name } of entriesOf(join(entry, USERS)))
    if (!isRunning(Number(name))) rmSync(join(entry, USERS, name), { force: true });
  writeFileSync(join(entry, USERS, String(process.pid)), '');
  utimesSync(join(entry, MARKER), new Date(), new Date());
  rmSync(join(entry, SIZE), { force: true });
}

/** Keeps the most recently used entries that fit, unless they were not used for two weeks. */
export function trimCache(cache: string, maxBytes: number = limitOf(cache)): void {
  const unused = entriesOf(cache)
    .filter(({ name }) => ENTRY.test(name))
    .map(({ name }) => join(cache, name))
    .filter((path) => existsSync(join(path, MARKER)) && !isInUse(path))
    .map((path) => ({ path, usedMs: statOf(join(path, MARKER))?.mtimeMs ?? 0 }))
    .sort((one, other) => other.usedMs - one.usedMs);
  let freeBytes = maxBytes;
  for (const { path, usedMs } of unused)
    try {
      const bytes = maxBytes === 0 || Date.now() - usedMs > UNUSED_MS ? Infinity : sizeOf(path);
      if (bytes <= freeBytes) freeBytes -= bytes;
      else if (!isInUse(path)) {
        emptyEntry(path);
        if (!isInUse(path)) rmSync(path, { recursive: true, force: true });
      }
    } catch {
      // Another process has removed it, or it has files of another user. That is no reason to fail a deployment.
    }
}

/** The state goes first, so that an interrupted removal does not count as an installation. */
export function emptyEntry(entry: string): void {
  const content = entriesOf(entry).filter(({ name }) => ![LOCK, MARKER, USERS].includes(name));
  for (const name of [STATE, ...content.map((one) => one.name)])
    rmSync(join(entry, name), { recursive: true, force: true });
}

export function isDiskFull(error: unknown): boolean {
  if (isBatonError(error)) return error.fields['isDiskFull'] === true;
  return ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException | undefined)?.code ?? '');
}

/** Removes all entries that are not in use. A tool does not report which disk was full. @returns the error for the user */
export function freeDisk(cache: string): BatonError {
  trimCache(cache, 0);
  const disk = existsSync(cache) ? statfsSync(cache) : undefined;
  const mebibytes = Math.floor(((disk?.bavail ?? 0) * (disk?.bsize ?? 0)) / MIB);
  return new BatonError(
    'io',
    `the build ran out of disk space; the build cache ${cache} was cleaned, and has ${mebibytes} MiB free`,
    {
      fields: { isDiskFull: true },
      hint: 'deploy again; if it recurs, set BATON_BUILD_CACHE to a larger disk, or free space in your home and temporary directories',
    },
  );
}

export function isRunning(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Release 0.4 has only the lock. */
function isInUse(entry: string): boolean {
  const lock = existsSync(join(entry, LOCK)) ? [headOf(join(entry, LOCK))] : [];
  return [...lock, ...entriesOf(join(entry, USERS)).map(({ name }) => name)].map(Number).some(isRunning);
}

function limitOf(cache: string): number {
  const { blocks, bsize } = statfsSync(cache);
  return Math.min(MAX_BYTES, blocks * bsize * MAX_SHARE || MAX_BYTES);
}

function sizeOf(entry: string): number {
  const file = join(entry, SIZE);
  const known = existsSync(file) ? Number(headOf(file)) : 0;
  if (known > 0) return known;
  const { stdout } = spawnSync('du', ['-sk', entry], { encoding: 'utf8' });
  const bytes = (Number.parseInt(stdout, 10) || 0) * 1_024;
  writeFileSync(file, String(bytes));
  return bytes;
}
