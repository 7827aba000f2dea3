/**
 * Reads small files of an image that strangers built, and makes directories in it: no link leads out of it,
 * and no pipe or device is opened.
 */
import { chmodSync, chownSync, lstatSync, mkdirSync, readFileSync, readlinkSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { attributeOf } from '../jail/kernel/attributes.ts';
import { layersOf, MAX_LINKS } from '../layers.ts';

const MAX_BYTES = 4_194_304;

/** One name of a path, as an overlay shows it. */
interface Found {
  readonly name: string;
  /** Its paths on the host, the topmost first. Only a directory has several. */
  readonly places: readonly string[];
  /** Undefined: it does not exist. */
  readonly stat: Stats | undefined;
}

/** @returns empty if the image has no such file */
export function readImageFile(rootfs: string, path: string): string {
  const { places: [place] = [], stat } = resolved(rootfs, path)?.at(-1) ?? {};
  if (place === undefined || stat?.isFile() !== true || stat.size > MAX_BYTES) return '';
  return readFileSync(place, 'utf8');
}

/**
 * @returns an absolute path in the image, whose end may not exist; undefined: a loop, or a file on the way
 */
export function pathWithoutLinks(rootfs: string, path: string): string | undefined {
  const parts = resolved(rootfs, path);
  return parts && join('/', ...parts.map(({ name }) => name));
}

export function hasImageFile(rootfs: string, path: string): boolean {
  return resolved(rootfs, path)?.at(-1)?.stat?.isFile() === true;
}

/**
 * A directory that exists keeps its mode and owner, also if it is in a lower layer.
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
  if (parts === undefined || parts.at(-1)?.stat?.isDirectory() === false) return undefined;
  let place = rootfs;
  for (const { name, places, stat } of parts) {
    place = join(place, name);
    if (places[0] === place) continue;
    mkdirSync(place);
    chownSync(place, stat?.uid ?? uid, stat?.gid ?? gid);
    chmodSync(place, stat?.mode ?? 0o755);
  }
  return place;
}

/** https://docs.kernel.org/filesystems/overlayfs.html#whiteouts-and-opaque-directories */
function lookUp(parents: readonly string[], name: string): Found {
  const places: string[] = [];
  let top: Stats | undefined;
  for (const parent of parents) {
    const place = join(parent, name);
    const stat = lstatSync(place, { throwIfNoEntry: false });
    if (stat === undefined) continue;
    const isWhiteout = stat.isCharacterDevice() && stat.rdev === 0;
    if (isWhiteout || (top !== undefined && !stat.isDirectory())) break;
    top ??= stat;
    places.push(place);
    if (
      !stat.isDirectory() ||
      parent === parents.at(-1) ||
      attributeOf(place, 'trusted.overlay.opaque') === 'y'
    )
      break;
  }
  return { name, places, stat: top };
}

/**
 * Follows links as the kernel does for a process whose root is `rootfs`.
 * @returns the parts of a path without links, of which the last may not exist; undefined: a loop, or a file
 *   on the way
 */
function resolved(rootfs: string, path: string): readonly Found[] | undefined {
  const layers = layersOf(rootfs);
  const ahead = partsOf(path);
  const behind: Found[] = [];
  let links = 0;
  for (let part = ahead.shift(); part !== undefined; part = ahead.shift()) {
    if (part === '..') {
      behind.pop();
      continue;
    }
    const found = lookUp(behind.at(-1)?.places ?? layers, part);
    const { places, stat } = found;
    if (stat?.isSymbolicLink() !== true) {
      if (stat?.isDirectory() === false && ahead.length > 0) return undefined;
      behind.push(found);
      continue;
    }
    if (++links > MAX_LINKS) return undefined;
    const target = readlinkSync(places[0] ?? '');
    if (target.startsWith('/')) behind.length = 0;
    ahead.unshift(...partsOf(target));
  }
  return behind;
}

const partsOf = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');
