/**
 * Finds the place of a volume among a function's files. Strangers made these, so no link may lead the worker
 * out of them.
 */
import { lstatSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { findNested, type VolumeMount } from '../../core/model/functions/volume.ts';
import { BatonError } from '../../lib/errors.ts';
import { pathWithoutLinks } from '../images/image-files.ts';

export function notMountable({ name, path }: VolumeMount, why: string): BatonError {
  return new BatonError('invalid-argument', `volume ${name} cannot be mounted at ${path}: ${why}`);
}

/** @returns an absolute path without links, as a process with this root sees it */
export function pathInRoot(root: string, path: string, volume: VolumeMount): string {
  const found = pathWithoutLinks(root, path);
  if (found === undefined) throw notMountable(volume, 'a part of that path is not a directory');
  return found;
}

/** As {@link pathInRoot}, but the last name may be a link, which the volume replaces. */
export function pathInArtifact(tree: string, path: string, volume: VolumeMount): string {
  return join(pathInRoot(tree, dirname(path), volume), basename(path));
}

/** Links can make two different paths overlap. */
export function demandApart(
  points: readonly { readonly volume: VolumeMount; readonly path: string }[],
): void {
  const nested = findNested(points);
  if (nested !== undefined) throw notMountable(nested.volume, 'it is within the path of another volume');
}

/** False: there is nothing, or a link. @throws BatonError if it is not of the volume's kind */
export function hasDeployed(path: string, volume: VolumeMount): boolean {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat === undefined || stat.isSymbolicLink()) return false;
  if (volume.isFile ? stat.isFile() : stat.isDirectory()) return true;
  throw notMountable(
    volume,
    volume.isFile ? 'that is not a file; remove :file' : 'that is a file; append :file',
  );
}
