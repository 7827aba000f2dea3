/** Lists the files that a sandbox has written, from the upper directory of its overlay. */
import { closeSync, constants, lstatSync, opendirSync, openSync, readSync, statfsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { WrittenFile } from '../../core/model/volume.ts';
import { limits } from '../../lib/limits.ts';

/** The directory is in memory, and this bounds the time for which it blocks the worker. */
const MAX_ENTRIES = 500;
const MAX_FILES = 4;
const MAX_FILES_OF_DIRECTORY = 2;
const MAX_PATH_CHARS = 200;
const DISPOSABLE_NAME =
  /cache[^.]*$|\bcache\.|^\.?te?mp$|^\.(?:npm|next|config|gunicorn|\w+_history)$|^node_modules$/i;
const DISPOSABLE_FILE = /.\.(?:pyc|pid|lock|log|tmp)$/;
/** The runtime and entry scripts write these at each start of an image. */
const OF_SYSTEM = new Set(['dev', 'etc', 'run', 'var/run', 'var/log']);
/** These are lost too, but are no data: the output of builds and tools, the companions of other files, caches and drafts. */
const NOT_DATA: readonly RegExp[] = [
  /(?:^|\/)(?:dist|build|staticfiles|site-packages|logs?|\.(?:venv|local|nuxt|output|svelte-kit|pm2|yarn))(?:\/|$)/,
  /\.(?:[cm]?js|html|css|map|py|conf|out|tsbuildinfo|log\.\d+)$|-lock\.\w+$/,
  /(?:-(?:wal|shm|journal)|\.(?:temp|swp)|~)$/,
  /(?:^|[\W_])(?:cache[sd]?|tmp)(?:[\W_]|$)|(?:^|\/)(?:tmp|temp[-_])[^/]*$/i,
];
const SQLITE_HEADER = 'SQLite format 3';
const NO_LINK = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

interface Entry {
  readonly path: string;
  /** Leads to it through the descriptor of its directory. */
  readonly handle: string;
  /** Undefined: it is an empty directory. */
  readonly size: number | undefined;
}

/** The files of one jail or clone. */
export class WrittenFiles {
  /** After {@link end}: a few paths, without temporary files and caches. */
  readonly discarded: string[] = [];
  /** Of its scratch space, from 0 to 1, at the last call of {@link changedData} or {@link end}. */
  usedShare = 0;
  readonly #upper: string;
  readonly #prefix: string;
  #freeSpace = '';
  #hasEnded = false;
  #lastData: readonly WrittenFile[] | undefined;

  /** @param prefix of the paths of data files, which are absolute in an image */
  constructor(upper: string, prefix = '') {
    this.#upper = upper;
    this.#prefix = prefix;
  }

  /** The data files. Undefined: no file was created, removed or resized since the last call, which is much cheaper to find out. */
  changedData(): readonly WrittenFile[] | undefined {
    if (this.#hasEnded) return this.#lastData;
    const before = this.#freeSpace;
    this.#readSpace();
    return this.#freeSpace === before ? undefined : dataFiles(this.#upper, this.#prefix);
  }

  #readSpace(): void {
    try {
      const { ffree, bfree, blocks } = statfsSync(this.#upper);
      this.usedShare = 1 - bfree / blocks;
      this.#freeSpace = `${ffree} inodes, ${bfree} blocks`;
    } catch {
      // The files are gone, or the worker is ending.
    }
  }

  /** Lists the files for the last time, after the sandbox's processes have ended. */
  end(): void {
    this.#readSpace();
    for (const { path, size } of entriesBelow(this.#upper))
      if (size !== undefined && this.discarded.push(path) === MAX_FILES) break;
    this.#hasEnded = true;
    if (this.discarded.length > 0) this.#lastData = dataFiles(this.#upper, this.#prefix);
  }
}

/** A few of the files that look like data, databases first. */
function dataFiles(upper: string, prefix: string): readonly WrittenFile[] {
  const databases: WrittenFile[] = [];
  const others: WrittenFile[] = [];
  const directories: WrittenFile[] = [];
  for (const { path, handle, size } of entriesBelow(upper)) {
    if (NOT_DATA.some((pattern) => pattern.test(path)) || path.length > MAX_PATH_CHARS) continue;
    const siblings = others.filter((other) => dirname(other.path) === dirname(path)).length;
    if (size === undefined) directories.push({ path, kind: 'directory' });
    else if (isSqlite(handle, size)) databases.push({ path, kind: 'sqlite' });
    else if (size > 0 && (siblings < MAX_FILES_OF_DIRECTORY || dirname(path) === '.'))
      others.push({ path, kind: 'file' });
  }
  const first = [...databases, ...others, ...directories].slice(0, limits.writtenFiles);
  return first.map(({ path, kind }) => ({ path: prefix + path, kind }));
}

/** A database has no header until its first table. */
function isSqlite(handle: string, size: number): boolean {
  if (size === 0) return /\.(?:db|sqlite3?)$/.test(handle);
  const header = Buffer.alloc(SQLITE_HEADER.length);
  let file: number | undefined;
  try {
    file = openSync(handle, NO_LINK);
    readSync(file, header);
  } catch {
    // The sandbox has replaced it meanwhile.
  }
  if (file !== undefined) closeSync(file);
  return header.toString() === SQLITE_HEADER;
}

/** The sandbox may be running, and could put a link in a directory's place. So each step starts from a descriptor, and follows no link. */
function* entriesBelow(upper: string): Generator<Entry> {
  const directories: { readonly path: string; readonly descriptor: number }[] = [];
  const enter = (path: string, handle: string): void =>
    void directories.push({ path, descriptor: openSync(handle, NO_LINK | constants.O_DIRECTORY) });
  let left = MAX_ENTRIES;
  try {
    enter('', upper);
    for (const directory of directories) {
      const parent = `/proc/self/fd/${directory.descriptor}`;
      const leftBefore = left;
      for (const name of namesIn(parent)) {
        if (left-- === 0) return;
        const path = join(directory.path, name);
        if (DISPOSABLE_NAME.test(name) || OF_SYSTEM.has(path)) continue;
        const handle = join(parent, name);
        const stat = lstatSync(handle, { throwIfNoEntry: false });
        if (stat?.isDirectory() === true) enter(path, handle);
        // After chmod or chown, the overlay has a file's size but none of its data.
        const hasData = stat?.isFile() === true && (stat.blocks > 0 || stat.size === 0);
        if (hasData && !DISPOSABLE_FILE.test(name)) yield { path, handle, size: stat.size };
      }
      if (left === leftBefore && directory.path !== '')
        yield { path: directory.path, handle: parent, size: undefined };
    }
  } catch {
    // A name is too long or not UTF-8, a directory was replaced, or the worker is ending.
  } finally {
    for (const { descriptor } of directories) closeSync(descriptor);
  }
}

function* namesIn(directory: string): Generator<string> {
  const entries = opendirSync(directory);
  try {
    for (let entry = entries.readSync(); entry !== null; entry = entries.readSync()) yield entry.name;
  } finally {
    entries.closeSync();
  }
}
