/**
 * Writes the stubs of a mask (masks.ts). An overlay takes a file's status from a stub with this attribute, and its content from the layer
 * below: https://docs.kernel.org/filesystems/overlayfs.html#metadata-only-copy-up. The calls block, so a thread runs them.
 */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { checked, libc } from '../jail/kernel/libc.ts';
import { isMasked } from '../linked-files.ts';
import type { Listing } from './part-files.ts';

const METACOPY = 'trusted.overlay.metacopy';

/** @param root of the complete tree that has the part */
export function maskPart(root: string, { files, hardLinks }: Listing, mask: string): void {
  const directories = new Set(['.']);
  const addDirectory = (name: string): void => {
    if (directories.has(name)) return;
    directories.add(name);
    addDirectory(dirname(name));
    const { mode, uid, gid } = fs.lstatSync(`${root}/${name}`);
    // Other parts have the same directories.
    fs.mkdirSync(`${mask}/${name}`, { mode, recursive: true });
    fs.chownSync(`${mask}/${name}`, uid, gid);
  };
  for (const [name] of [...files, ...hardLinks]) {
    if (!isMasked(name)) continue;
    addDirectory(dirname(name));
    writeStub(`${mask}/${name}`, fs.lstatSync(`${root}/${name}`));
  }
}

function writeStub(path: string, { mode, size, uid, gid, mtime }: fs.Stats): void {
  const fd = fs.openSync(path, 'wx', mode);
  try {
    markStub(fd, size);
    fs.fchownSync(fd, uid, gid);
    fs.futimesSync(fd, mtime, mtime);
  } finally {
    fs.closeSync(fd);
  }
}

/** Turns an empty file into a stub. */
export function markStub(fd: number, size: number): void {
  checked(`set ${METACOPY}`, libc().fsetxattr(fd, METACOPY, '', 0, 0));
  fs.ftruncateSync(fd, size);
}
