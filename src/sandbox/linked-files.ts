/**
 * Decides which unchanged files revisions share through hard links. A program sees the number of a file's links, and tools such as gunzip
 * refuse a file with several. So its own files and all compressed files are copied. A mask hides the other links of an artifact
 * (artifacts/masks.ts), and all links of an image (images/image-mask.ts).
 */
import { basename, dirname, join } from 'node:path';
import { ADAPTER_DIRECTORY, INTERPRETER_DIRECTORY } from '../lib/formats.ts';
import { ROOTFS } from './images/image-files.ts';

const PACKAGE = /(?:^|\/)(?:node_modules|site-packages|dist-packages)\//;
const COMPRESSED = /\.(?:t?gz|t?bz2?|t?xz|t?zst|lzma|lz[4o]?|br|Z)$/;

/** Beside an image's root. */
export const IMAGE_MASK = 'mask';

/** Only baton's own code reads the files of an adapter, which include those of a static site. */
export function isLinkedInArtifact(path: string): boolean {
  if (path.startsWith(`${ADAPTER_DIRECTORY}/`) || path.startsWith(`${INTERPRETER_DIRECTORY}/`)) return true;
  return PACKAGE.test(path) && !COMPRESSED.test(path);
}

export function isMasked(path: string): boolean {
  return !path.startsWith(`${ADAPTER_DIRECTORY}/`) && isLinkedInArtifact(path);
}

/** @param trees the directory of a worker's unpacked artifacts */
export function masksBeside(trees: string): string {
  return `${trees}-masks`;
}

/** It exists only if the tree has a mask. */
export function maskOf(tree: string): string {
  if (basename(tree) === ROOTFS) return join(dirname(tree), IMAGE_MASK);
  const [artifact = ''] = basename(tree).split('.');
  return join(masksBeside(dirname(tree)), artifact);
}

/** The error shows that the file system has no trusted attributes, or that the worker is root only in a user namespace. */
export function lacksMasks(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOTSUP' || code === 'EPERM';
}
