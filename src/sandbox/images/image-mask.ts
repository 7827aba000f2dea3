/**
 * Hides an image's hard links to its bases from jails. Its mask is a copy of its root without the files' data, and lies above the root in
 * the jail's overlay (../artifacts/mask-files.ts).
 */
import { once } from 'node:events';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { startThread } from '../../os/thread.ts';
import { IMAGE_MASK, lacksMasks } from '../linked-files.ts';
import { ROOTFS } from './image-files.ts';
import { diskUsage, outputOf, type ToolOptions } from './tools.ts';

/** @param tool its directory has the image's complete root */
export async function maskImage(tool: ToolOptions, name: string = IMAGE_MASK): Promise<void> {
  // Where stubs are not supported, the mask is a full copy.
  const data = (await writeStubs(tool.cwd, name)) ? '--attributes-only' : '--reflink=auto';
  // cp adds owners, modes, times, the image's own links, and extended attributes such as a program's capabilities.
  await outputOf('cp', ['--archive', data, '--no-target-directory', ROOTFS, name], tool);
}

/** For an image that is already stored, where a crash must leave no partial mask. @returns the bytes that it adds */
export async function maskStoredImage(tool: ToolOptions): Promise<number> {
  const unfinished = `${IMAGE_MASK}.tmp`;
  await rm(join(tool.cwd, unfinished), { recursive: true, force: true });
  await maskImage(tool, unfinished);
  const [bytes = 0] = await diskUsage([unfinished], tool);
  await outputOf('sync', ['--file-system', '.'], tool);
  await rename(join(tool.cwd, unfinished), join(tool.cwd, IMAGE_MASK));
  return bytes;
}

/** @returns false: the worker cannot create stubs in this directory */
async function writeStubs(directory: string, name: string): Promise<boolean> {
  const paths = { root: join(directory, ROOTFS), mask: join(directory, name) };
  try {
    await once(startThread(new URL('./stub-thread', import.meta.url), paths), 'exit');
    return true;
  } catch (error) {
    if (lacksMasks(error)) return false;
    throw error;
  }
}
