/** Reads small files of an image that strangers built, and makes directories in it: no link leads out of it, and no pipe or device is opened. */
import { chmodSync, chownSync, lstatSync, mkdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';

/** The image's root, in the directory of an unpacked image. */
export const ROOTFS = 'rootfs';
const MAX_LINKS = 40;
const MAX_BYTES = 4_194_304;

/** @returns empty if the image has no such file */
export function readImageFile(rootfs: string, path: string): string {
  const parts = resolved(rootfs, path);
  const place = parts && join(rootfs, ...parts);
  const stat = place === undefined ? undefined : lstatSync(place, { throwIfNoEntry: false });
  if (place === undefined || stat?.isFile() !== true || stat.size > MAX_BYTES) return '';
  return readFileSync(place, 'utf8');
}

export function hasImageFile(rootfs: string, path: string): boolean {
  const parts = resolved(rootfs, path);
  return (
    parts !== undefined && lstatSync(join(rootfs, ...parts), { throwIfNoEntry: false })?.isFile() === true
  );
}

/**
 * What exists stays as it is.
 * @param uid @param gid as the host sees them
 * @returns its path on the host; undefined: the image has something else there
 */
export function makeImageDirectory(
  rootfs: string,
  path: string,
  uid: number,
  gid: number,
): string | undefined {
  const parts = resolved(rootfs, path);
  if (parts === undefined) return undefined;
  let place = rootfs;
  for (const part of parts) {
    place = join(place, part);
    if (lstatSync(place, { throwIfNoEntry: false }) !== undefined) continue;
    mkdirSync(place);
    chmodSync(place, 0o755);
    chownSync(place, uid, gid);
  }
  return lstatSync(place).isDirectory() ? place : undefined;
}

/**
 * Follows links as the kernel does for a process whose root is `rootfs`.
 * @returns the parts of a path without links, of which the last may not exist; undefined: a loop, or a file on the way
 */
function resolved(rootfs: string, path: string): readonly string[] | undefined {
  const ahead = partsOf(path);
  const behind: string[] = [];
  let links = 0;
  for (let part = ahead.shift(); part !== undefined; part = ahead.shift()) {
    if (part === '..') {
      behind.pop();
      continue;
    }
    const place = join(rootfs, ...behind, part);
    const stat = lstatSync(place, { throwIfNoEntry: false });
    if (stat?.isSymbolicLink() !== true) {
      if (stat?.isDirectory() === false && ahead.length > 0) return undefined;
      behind.push(part);
      continue;
    }
    if (++links > MAX_LINKS) return undefined;
    const target = readlinkSync(place);
    if (target.startsWith('/')) behind.length = 0;
    ahead.unshift(...partsOf(target));
  }
  return behind;
}

const partsOf = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');
