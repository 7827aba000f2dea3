/**
 * Lets a tool write to an image's root through an overlay, so that the root gets only the differences from
 * the layers below it.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setAttribute } from '../jail/kernel/attributes.ts';
import { ROOTFS } from '../layers.ts';
import { runTool, type ToolOptions } from './tools.ts';

/**
 * The upper directory becomes a lower one, so it must not refer to other layers. Without `volatile`, the end
 * of the mount would wait for a sync of the whole file system
 * (https://docs.kernel.org/filesystems/overlayfs.html#volatile-mount).
 */
const OPTIONS = `upperdir=${ROOTFS},workdir=work,index=off,metacopy=off,redirect_dir=off,volatile`;
/** From util-linux 2.39 on, mount otherwise uses fsconfig(2), which limits an option to 256 bytes. */
const SCRIPT = `LIBMOUNT_FORCE_MOUNT2=always mount -t overlay -o "lowerdir=$0,${OPTIONS}" baton ${ROOTFS} && exec "$@"`;

/** @param below paths from `tool.cwd`, the topmost first. Unless it is empty, the root must not exist yet */
export async function runAbove(
  below: readonly string[],
  program: string,
  words: readonly string[],
  tool: ToolOptions,
): ReturnType<typeof runTool> {
  if (below.length === 0) return runTool(program, words, tool);
  for (const name of [ROOTFS, 'work']) await mkdir(join(tool.cwd, name));
  const result = await runTool(
    'unshare',
    ['--mount', 'sh', '-c', SCRIPT, below.join(':'), program, ...words],
    tool,
  );
  await rm(join(tool.cwd, 'work'), { recursive: true });
  return result;
}

/**
 * NFS and the root of a container, for example, cannot be an overlay's upper directory.
 * @param lower any directory in `tool.cwd`
 */
export async function supportsOverlay(lower: string, tool: ToolOptions): Promise<boolean> {
  const root = join(tool.cwd, ROOTFS);
  const isSupported =
    (await runAbove([lower], 'true', [], tool)).ok && setAttribute(root, 'trusted.baton.test', '');
  await rm(root, { recursive: true });
  return isSupported;
}
