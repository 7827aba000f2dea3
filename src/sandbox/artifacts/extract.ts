/**
 * Unpacks a gzip tar as it streams in. tar's own `Unpack` checks every directory above every file for links,
 * which takes most of its time. Here the directory is new and links are made last, so nothing can be written
 * through one.
 */
import { lchown, link, rm, symlink } from 'node:fs/promises';
import { dirname, isAbsolute, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import { Parser, type ReadEntry } from 'tar';
import { BatonError } from '../../lib/errors.ts';
import { FileWriter } from './file-writer.ts';

/** gzip compresses by 1032 to 1 at most. tar's default of 1000 would reject a large file of zeros. */
const MAX_RATIO = 1_100;
/** tar decompresses each piece at once, so this bounds its memory. */
const PIECE_BYTES = 32_768;
export const BLOCK_BYTES = 4_096;
/** Bounds the calls that wait for the thread pool. */
const OWNED_AT_ONCE = 64;
const ANY_MODE = 0o777;
/** As in tar's `Unpack`. */
const MAX_DEPTH = 1_024;
const FILE_TYPES = new Set(['File', 'OldFile', 'ContiguousFile']);
const DIRECTORY_TYPES = new Set(['Directory', 'GNUDumpDir']);
/**
 * tar's parser skips a sparse file of the GNU format, and takes one of the pax format for an ordinary file
 * with other content.
 */
const SPARSE_RECORD = /^\d+ GNU\.sparse\./m;

export interface UnpackedLimits {
  readonly bytes: number;
  /** Files, directories and links. */
  readonly files: number;
}

/**
 * No file is still being written when it ends.
 * @param directory empty, and used by nothing else meanwhile
 * @param owner the user and group of the directory and all its entries. Undefined: those of this process
 * @returns about how much of the disk the files take
 * @throws BatonError `too-large`, `damaged`; the errors of tar and of the file system
 */
export async function extract(
  content: AsyncIterable<Uint8Array>,
  directory: string,
  limits: UnpackedLimits,
  owner?: number,
): Promise<number> {
  const { directories, files, links, bytes } = await extractFiles(content, resolve(directory), limits, false);
  await makeLinks(links);
  if (owner !== undefined) {
    // A hard link is a file's only name if another link has replaced the first one.
    const entries = [files, links.hard, links.symbolic, directories].flatMap((paths) => [...paths.keys()]);
    await setOwners([...entries, directory], owner);
  }
  return diskBytes(bytes, files.size) + directories.size * BLOCK_BYTES;
}

/** A file leaves half of its last block unused, on average. */
export const diskBytes = (bytes: number, files: number): number => bytes + (files * BLOCK_BYTES) / 2;

/** Paths are absolute. */
export interface Extracted {
  /** With their modes, parents first, and without the root. */
  readonly directories: ReadonlyMap<string, number>;
  /** With the CRC-32 of their content. Also those that a link is to replace. */
  readonly files: Map<string, number>;
  readonly links: Links;
  readonly bytes: number;
}

/**
 * As {@link extract}, but leaves the links to the caller.
 * @param root absolute, and without symbolic links in it
 * @param isShared other archives are unpacked there too
 */
export async function extractFiles(
  content: AsyncIterable<Uint8Array>,
  root: string,
  limits: UnpackedLimits,
  isShared: boolean,
): Promise<Extracted> {
  const writer = new FileWriter(root, isShared);
  const links: Links = { hard: new Map(), symbolic: new Map() };
  const directories = new Map<string, number>();
  const files = new Map<string, number>();
  let bytes = 0;
  let entries = 0;
  // An archive need not list the directories above its entries.
  const imply = (directory: string): void => {
    if (directory === root || directories.has(directory)) return;
    imply(dirname(directory));
    directories.set(directory, ANY_MODE);
    entries++;
  };
  const add = (entry: ReadEntry): void => {
    const { type, path: name, linkpath = '', mode = ANY_MODE } = entry;
    const path = inside(root, name);
    bytes += entry.size;
    entries++;
    if (path !== root) imply(dirname(path));
    if (bytes > limits.bytes || entries > limits.files)
      throw new BatonError('too-large', `the unpacked artifact exceeds the size or file limit at ${name}`);
    // Of two entries with one path, the later one counts.
    links.hard.delete(path);
    links.symbolic.delete(path);
    if (DIRECTORY_TYPES.has(type)) {
      if (path !== root) directories.set(path, mode);
      return writer.addDirectory(path, mode);
    }
    if (path === root) throw new BatonError('damaged', 'a file or link has no name');
    if (FILE_TYPES.has(type)) {
      files.set(path, 0);
      return writer.addFile(path, entry, (chunk) => files.set(path, crc32(chunk, files.get(path))));
    }
    writer.addDirectory(dirname(path), undefined);
    if (type === 'SymbolicLink') links.symbolic.set(path, linkpath);
    else if (type !== 'Link') throw new BatonError('damaged', `${name} is of the type ${type}`);
    else if (inside(root, linkpath) !== path) links.hard.set(path, inside(root, linkpath));
  };
  try {
    await parse(content, add, () => writer.flush());
  } finally {
    await writer.close();
  }
  return { directories, files, links, bytes };
}

export function isDiskFull(error: unknown): boolean {
  return (error as NodeJS.ErrnoException | undefined)?.code === 'ENOSPC';
}

/** @param name of the archive, for the person who deployed it */
export function unpackError(name: string, cause: unknown): BatonError {
  const { code = '', message } = cause as NodeJS.ErrnoException;
  if (code === 'too-large') return new BatonError(code, message);
  if (isDiskFull(cause)) return new BatonError('io', `${name} cannot be unpacked: the worker’s disk is full`);
  const reason = code === 'EEXIST' || code === 'ENOTDIR' ? ': its entries overlap with others' : '';
  return new BatonError('damaged', `${name} cannot be unpacked${reason}`, {
    hint:
      reason === '' ? 'it must be a gzip tar; baton deploy creates one' : 'put each path into one part only',
    cause,
  });
}

/** @param afterPiece the next piece is parsed when it has finished */
async function parse(
  content: AsyncIterable<Uint8Array>,
  onEntry: (entry: ReadEntry) => void,
  afterPiece: () => Promise<void>,
): Promise<void> {
  const parser = new Parser({ strict: true, maxDecompressionRatio: MAX_RATIO });
  const errors: unknown[] = [];
  const ended = new Promise((done) =>
    parser.on('end', done).on('error', (error) => done(errors.push(error))),
  );
  const refuseSparse = (): void =>
    void errors.push(new BatonError('damaged', 'the archive has a sparse file; create it without --sparse'));
  parser.on('ignoredEntry', ({ type }: ReadEntry) => type === 'SparseFile' && refuseSparse());
  parser.on('meta', (records: string) => SPARSE_RECORD.test(records) && refuseSparse());
  parser.on('entry', (entry: ReadEntry) => {
    // A thrown error could not be caught: tar also calls this from its own callbacks.
    try {
      if (errors.length === 0) onEntry(entry);
    } catch (error) {
      errors.push(error);
    }
    entry.resume();
  });
  const settle = (): Promise<void> => {
    if (errors.length > 0) throw errors[0];
    return afterPiece();
  };
  for await (const part of content)
    for (let at = 0; at < part.length; at += PIECE_BYTES) {
      parser.write(Buffer.from(part.buffer, part.byteOffset + at, Math.min(PIECE_BYTES, part.length - at)));
      await settle();
    }
  parser.end();
  await ended;
  await settle();
}

function inside(root: string, name: string): string {
  const parts = name.split('/');
  if (parts.length > MAX_DEPTH) throw new BatonError('damaged', `a path has over ${MAX_DEPTH} parts`);
  if (isAbsolute(name) || parts.includes('..'))
    throw new BatonError('damaged', `a path is outside the artifact: ${name}`);
  return resolve(root, name);
}

/** Targets by the path of their link. */
type Links = Readonly<Record<'hard' | 'symbolic', Map<string, string>>>;

/**
 * A symbolic link may point anywhere (a Python venv's do), so these come after everything else. Their
 * directories exist by then, so none of them can take the place of another one's directory.
 */
async function makeLinks({ hard, symbolic }: Links): Promise<void> {
  for (const [path, target] of hard) await replace(path, () => link(target, path));
  for (const [path, target] of symbolic) await replace(path, () => symlink(target, path));
}

async function setOwners(paths: readonly string[], owner: number): Promise<void> {
  for (let at = 0; at < paths.length; at += OWNED_AT_ONCE)
    await Promise.all(paths.slice(at, at + OWNED_AT_ONCE).map((path) => lchown(path, owner, owner)));
}

/** A link replaces a file, but never a directory. */
async function replace(path: string, create: () => Promise<void>): Promise<void> {
  try {
    await create();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    await rm(path);
    await create();
  }
}
