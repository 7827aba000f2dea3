/** The steps of a restore, which fill an empty volume and check its databases. */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  lchownSync,
  mkdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { demandOneHistory } from '../../../core/backups/repositories.ts';
import { MAX_LISTED_DATABASES, type DatabaseCheck } from '../../../core/model/cluster/job.ts';
import { isWithin, VOLUME_MARKER } from '../../../core/model/functions/volume.ts';
import { isDamaged, UNCHECKED } from '../../../lib/database-checks.ts';
import { BatonError, explain } from '../../../lib/errors.ts';
import { writeAtomically } from '../../../os/atomic-file.ts';
import { diskSpace } from '../../../os/disk.ts';
import type { Steps } from '../steps.ts';
import {
  codeOf,
  COPIES,
  DATABASE_ENDS,
  NOT_DATA,
  printable,
  readManifest,
  RESERVE_BYTES,
  RESTORED_COPIES,
  type ListedDatabase,
  type Ownership,
  type StepContext,
} from './context.ts';
import { Restic, type ResticMessage } from './restic.ts';
import { hasPlainFiles, scan, statsOf, walkFiles } from './scan.ts';
import { probeStore } from './store.ts';

const ROOM_MS = 100;
const SET_ID = 0o6000;
const OWNER_ALL = 0o700;

export function clear({ volume }: StepContext): null {
  const others = NOT_DATA.flatMap((name) => ['!', '-name', name]);
  const each = ['.', '-mindepth', '1', '-maxdepth', '1', ...others];
  // A restored directory may be read-only.
  const open = ['-type', 'd', '-exec', 'chmod', '-R', 'u+rwX', '{}', '+'];
  for (const action of [open, ['-exec', 'rm', '-rf', '{}', '+']])
    execFileSync('find', [...each, ...action], { cwd: volume, stdio: 'ignore' });
  return null;
}

export async function download(
  input: Steps['download']['input'],
  context: StepContext,
): Promise<Steps['download']['output']> {
  const { repository, route, owner, from } = input;
  const { volume, report } = context;
  report('connecting');
  await probeStore({ endpoint: repository.endpoint, route });
  using room = watchRoom(context);
  const restic = new Restic(input, { ...context, signal: AbortSignal.any([context.signal, room.signal]) });
  const all = (await restic.backups('connecting')) ?? [];
  const fitting = all.filter(({ id, isComplete }) => (from === undefined ? isComplete : id.startsWith(from)));
  const chosen = fitting.at(-1);
  const hint = 'baton backups list shows the ids; name one with --from';
  if (chosen === undefined) {
    const wanted = from === undefined ? 'complete backup' : `backup ${printable(from)}`;
    throw new BatonError('not-found', `the volume has no ${wanted}`, { hint });
  }
  if (from !== undefined && fitting.length > 1)
    throw new BatonError('invalid-argument', `several backups have an id that begins with ${from}`, { hint });
  if (from === undefined) demandOneHistory(fitting, owner);
  const { paths, owner: _owner, ...backup } = chosen;
  const copies = paths.findLast((path) => basename(path) === COPIES);
  const trees = [
    [paths.find((path) => path !== copies), volume],
    [copies, join(volume, RESTORED_COPIES)],
  ];
  let bytes = 0;
  report('downloading');
  for (const [tree, target] of trees) {
    // Other attributes, such as capabilities and labels, are not a function's to set.
    const options = ['--no-lock', '--sparse', '--verify', '--include-xattr=user.*', `--target=${target}`];
    const run = await restic.run('downloading', 'restore', `${backup.id}:${tree}`, ...options);
    restic.demand(run);
    bytes += (run.result as ResticMessage | undefined)?.total_bytes ?? 0;
  }
  return { backup, bytes };
}

/** Aborts when a restore is about to fill the worker's own disk. Sparse files make its size unpredictable. */
function watchRoom({ volume, stage }: StepContext): Disposable & { readonly signal: AbortSignal } {
  const full = new AbortController();
  const isShared = diskSpace(volume).totalBytes === diskSpace(stage).totalBytes;
  const timer = setInterval(() => {
    if (!isShared || diskSpace(stage).freeBytes >= RESERVE_BYTES) return;
    const hint = 'free some space there, or name a directory on a larger disk';
    full.abort(new BatonError('no-capacity', 'the worker’s disk has no room for this backup', { hint }));
  }, ROOM_MS);
  return { signal: full.signal, [Symbol.dispose]: () => clearInterval(timer) };
}

export function place({ markAs }: Steps['place']['input'], context: StepContext): DatabaseCheck[] {
  const { volume, report } = context;
  const copies = join(volume, RESTORED_COPIES);
  const { top, databases } = readManifest(copies);
  const checks = databases.map((database) => {
    report('checking');
    return { path: printable(database.path, 150), check: placeDatabase(database, copies, volume) };
  });
  rmSync(copies, { recursive: true });
  // These appeared during the upload, whose job may have ended before it could mark the backup.
  const listed = new Set(databases.map(({ path }) => path));
  for (const { path } of scan(volume, () => report('checking'), Infinity).databases)
    if (!listed.has(path))
      checks.push({ path: printable(path, 150), check: checkInPlace(join(volume, path)) });
  if (!context.isJailed) dropSetIds(volume);
  try {
    own(volume, top);
  } catch (error) {
    // The directory of a container's volume may belong to another user.
    if (codeOf(error) !== 'EPERM') throw error;
  }
  report('checking');
  execFileSync('sync', process.platform === 'linux' ? ['-f', volume] : []);
  const { faulty = [], ok = [] } = Object.groupBy(checks, (one) => (isDamaged(one) ? 'faulty' : 'ok'));
  if (markAs !== undefined && faulty.length === 0)
    writeAtomically(join(volume, VOLUME_MARKER), `${markAs}\nused\n`, { mode: 0o644 });
  return [...faulty, ...ok].slice(0, MAX_LISTED_DATABASES);
}

/** @returns the result of its check */
function placeDatabase(database: ListedDatabase, copies: string, volume: string): string {
  const to = join(volume, database.path);
  const directory = dirname(to);
  // The function may have removed the directory during the backup, or replaced it with a link.
  let existing = directory;
  while (statsOf(existing) === undefined) existing = dirname(existing);
  const isPlain = statsOf(existing)?.isDirectory() === true && realpathSync(existing) === existing;
  if (!isPlain || !isWithin(existing, volume)) return 'its directory was replaced during the backup';
  if (database.copy === undefined) {
    if (statsOf(to) === undefined) return 'it was deleted during the backup';
    return checkInPlace(to);
  }
  const from = join(copies, basename(database.copy));
  // The check also applies the journal or the WAL, and removes it.
  const result = check(from);
  mkdirSync(directory, { recursive: true });
  const { mode } = statSync(directory);
  const isClosed = (mode & OWNER_ALL) !== OWNER_ALL;
  if (isClosed) chmodSync(directory, mode | OWNER_ALL);
  for (const end of DATABASE_ENDS.filter((one) => existsSync(from + one))) {
    own(from + end, database);
    utimesSync(from + end, new Date(), new Date(database.mtimeMs));
    renameSync(from + end, to + end);
  }
  if (isClosed) chmodSync(directory, mode);
  return result;
}

const checkInPlace = (file: string): string =>
  hasPlainFiles(file) ? check(file) : 'it or its journal is no regular file';

/** Only root may give files away. Otherwise they stay with the worker's user, or the jails' first one. */
function own(path: string, { uid, gid, mode }: Ownership): void {
  if (process.getuid?.() === 0) lchownSync(path, uid, gid);
  chmodSync(path, mode);
}

/** Without a jail, a file of a jail's root becomes one of the host's root, or of the worker's user. */
function dropSetIds(volume: string): void {
  walkFiles(
    volume,
    (file, { mode }) => {
      if ((mode & SET_ID) !== 0) chmodSync(file, mode & ~SET_ID);
    },
    (_file, error) => {
      throw error;
    },
  );
}

/**
 * The full check evaluates indexes and constraints, for which it may lack a function or a collation of the
 * application. The quick one skips the indexes' contents.
 */
function check(file: string): string {
  const checkWith = (pragma: string): string => {
    using database = new DatabaseSync(file);
    if (pragma === 'quick_check') database.exec('pragma ignore_check_constraints = on');
    return String(database.prepare(`pragma ${pragma}(1)`).get()?.[pragma]);
  };
  let fault = '';
  for (const pragma of ['integrity_check', 'quick_check']) {
    try {
      return printable(checkWith(pragma), 100);
    } catch (error) {
      fault = explain(error);
      if (!NEEDS_APPLICATION.test(fault)) return printable(fault, 100);
    }
  }
  return UNCHECKED;
}

const NEEDS_APPLICATION = /unknown function|no such (?:function|collation|module|tokenizer)/;
