/** Replaces an image's hard links to its bases by copies, except for the files that revisions may share (../linked-files.ts). */
import { lstat, mkdir, readdir, rename, rm, utimes } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isLinkedInImage } from '../linked-files.ts';
import { ROOTFS } from './image-program.ts';
import { outputOf, type ToolOptions } from './tools.ts';

const COPIES = 'copies';
/** Even the longest paths stay within the kernel's limit for arguments. */
const FILES_PER_CALL = 256;

/** @param tool its directory has the image's root, in which no sandbox runs yet */
export async function copyOwnFiles(tool: ToolOptions): Promise<void> {
  const at = (...names: readonly string[]): string => join(tool.cwd, ...names);
  const files = (await linkedOwnFiles(at(ROOTFS))).map((name) => join(ROOTFS, name));
  const parents = await Promise.all(
    [...new Set(files.map(dirname))].map(async (name) => [name, await lstat(at(name))] as const),
  );
  await mkdir(at(COPIES), { mode: 0o700 });
  for (let first = 0; first < files.length; first += FILES_PER_CALL) {
    const batch = files.slice(first, first + FILES_PER_CALL);
    // Unlike Node, cp keeps extended attributes, such as a program's capabilities.
    await outputOf('cp', ['--archive', '--parents', '--reflink=auto', ...batch, COPIES], tool);
    for (const file of batch) await rename(at(COPIES, file), at(file));
  }
  for (const [name, { atime, mtime }] of parents) await utimes(at(name), atime, mtime);
  await rm(at(COPIES), { recursive: true });
}

/** Follows no symbolic link. A name that is not UTF-8 cannot be an argument, and is skipped. */
async function linkedOwnFiles(root: string): Promise<readonly string[]> {
  const files: string[] = [];
  const directories = [''];
  for (const directory of directories)
    for (const entry of await readdir(join(root, directory), { withFileTypes: true })) {
      const name = join(directory, entry.name);
      if (name.includes('\uFFFD')) continue;
      if (entry.isDirectory()) directories.push(name);
      else if (entry.isFile() && !isLinkedInImage(name) && (await lstat(join(root, name))).nlink > 1)
        files.push(name);
    }
  return files;
}
