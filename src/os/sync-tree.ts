/**
 * Makes a directory durable with all its content. A rename alone may reach the disk half a minute before the
 * files' bytes do.
 */
import { execFile } from 'node:child_process';
import { constants, open, readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

/** Each fsync flushes the disk's cache. Beyond this many, one sync of the whole file system is cheaper. */
const MAX_SINGLE_SYNCS = 200;
/** Windows syncs only files that are open for writing. */
const CAN_SYNC = process.platform !== 'win32';

/** Uses one thread of the pool at a time. @throws the errors of the file system and of sync(1) */
export async function syncTree(root: string): Promise<void> {
  if (!CAN_SYNC) return;
  const paths = await listSmallTree(root);
  if (paths === undefined) return syncFileSystem(root);
  for (const path of paths) await syncPath(path);
}

/** A file, or the names in a directory. */
export async function syncPath(path: string): Promise<void> {
  if (!CAN_SYNC) return;
  // A pipe that has replaced the file must not block the thread.
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  await file.sync().finally(() => file.close());
}

/**
 * Links are stored with their directory.
 * @returns its files and directories; undefined: there are too many
 */
async function listSmallTree(root: string): Promise<string[] | undefined> {
  const files: string[] = [];
  const directories = [root];
  for (const directory of directories)
    for (const entry of await readdir(directory, { withFileTypes: true })) {
      if (entry.isFile()) files.push(join(directory, entry.name));
      else if (entry.isDirectory()) directories.push(join(directory, entry.name));
      if (files.length + directories.length > MAX_SINGLE_SYNCS) return undefined;
    }
  return [...files, ...directories];
}

/** Only Linux can sync a single file system (syncfs(2)). */
async function syncFileSystem(path: string): Promise<void> {
  const env = { PATH: `/usr/bin:/bin:${process.env['PATH'] ?? ''}` };
  await promisify(execFile)('sync', process.platform === 'linux' ? ['-f', resolve(path)] : [], { env });
}
