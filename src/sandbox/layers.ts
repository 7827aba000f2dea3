/**
 * Finds the lower layers of a jail's overlay. Revisions share those with packages
 * (artifacts/package-layers.ts) and the bases of images.
 */
import { existsSync, lstatSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path';

/** The image's root, in the directory of an unpacked image or of a base. */
export const ROOTFS = 'rootfs';
/**
 * A JSON list of the layers below a root, as relative paths from it. It is beside an image's root, or in an
 * artifact's index.
 */
export const BELOW = 'below.json';
/** As in path_resolution(7). */
export const MAX_LINKS = 40;

/** @param trees the directory of a worker's unpacked artifacts */
export const indexBeside = (trees: string): string => `${trees}-parts`;

/** @param root of an image, or the tree of an artifact. @returns the root, and then each layer below it */
export function layersOf(root: string): readonly string[] {
  const [name = ''] = basename(root).split('.');
  const list = join(name === ROOTFS ? dirname(root) : join(indexBeside(dirname(root)), name), BELOW);
  const below = existsSync(list) ? (JSON.parse(readFileSync(list, 'utf8')) as string[]) : [];
  return [root, ...below.map((path) => join(root, path))];
}

/**
 * Finds a file as a sandbox of the artifact does. The tree has all directories and symbolic links, and its
 * layers have only files.
 * @param name absolute, or relative to the tree. @returns its path on the host; undefined: it does not exist
 */
export function findInArtifact(tree: string, name: string): string | undefined {
  let path = resolve(tree, name);
  if (existsSync(path)) return path;
  if (isAbsolute(name)) return undefined;
  const [, ...below] = layersOf(tree);
  for (let links = 0; links < MAX_LINKS && existsSync(`${dirname(path)}/`); links++) {
    path = join(realpathSync(dirname(path)), basename(path));
    if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) {
      const inside = relative(realpathSync(tree), path);
      return below.map((layer) => join(layer, inside)).find(existsSync);
    }
    path = resolve(dirname(path), readlinkSync(path));
  }
  return undefined;
}
