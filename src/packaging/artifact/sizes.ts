/** The size of an artifact's files, and the directories that account for it. */
import { sep } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { pathFrom } from '../files/left-out.ts';
import { bytesOf, type Content } from './archive.ts';

const MIB = 1_048_576;
/** A directory of this size gets a notice. */
const LARGE_BYTES = 20 * MIB;
const MAX_NAMED = 3;

/** By absolute place. */
type Contents = ReadonlyMap<string, Content>;

/** @throws BatonError `too-large` that names the size and the largest directories */
export function demandWithinLimits(shown: string, home: string, contents: Contents): void {
  // The root is no entry.
  if (contents.size > limits.unpackedFiles + 1)
    throw tooManyFiles(
      shown,
      sums(home, contents, () => 1),
      limits.unpackedFiles,
    );
  let bytes = 0;
  for (const content of contents.values()) bytes += bytesOf(content);
  if (bytes > limits.unpackedBytes)
    throw tooLarge(
      shown,
      `${Math.ceil(bytes / MIB)} MiB of files, over the limit of ${limits.unpackedBytes / MIB} MiB`,
      sums(home, contents, (content) => bytesOf(content) / MIB),
      'MiB',
    );
}

/** @param counts by the first name of each path */
export function tooManyFiles(shown: string, counts: ReadonlyMap<string, number>, max: number): BatonError {
  return tooLarge(shown, `over the limit of ${max} files`, counts, 'files');
}

function tooLarge(shown: string, size: string, parts: ReadonlyMap<string, number>, unit: string): BatonError {
  const largest = [...parts]
    .sort(([, one], [, other]) => other - one)
    .slice(0, MAX_NAMED)
    .filter(([, sum]) => sum >= 1)
    .map(([name, sum]) => `${name} (${Math.round(sum)} ${unit})`);
  return new BatonError('too-large', `${shown}: ${size}; largest: ${largest.join(', ')}`, {
    fields: { path: 'path' },
    hint: 'add files that the function does not need at run time to .batonignore, or deploy an image from a registry',
  });
}

/** @param isOptional whether .batonignore can exclude a directory of this name */
export function sizeNotices(
  home: string,
  contents: Contents,
  isOptional: (name: string) => boolean = () => true,
): readonly string[] {
  return [...sums(home, contents, bytesOf)]
    .filter(([name, bytes]) => bytes >= LARGE_BYTES && name.endsWith(sep) && !name.startsWith(`..${sep}`))
    .map(([name, bytes]) => [name.slice(0, -1), Math.round(bytes / MIB)] as const)
    .filter(([name]) => isOptional(name))
    .map(
      ([name, mebibytes]) =>
        `${name} adds ${mebibytes} MiB to the artifact; if the function needs none of it, add the line "/${name}/" to .batonignore`,
    );
}

/** By the first name of each path from `home`: `file`, `directory/` or `../directory/`. */
function sums(
  home: string,
  contents: Contents,
  measure: (content: Content) => number,
): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const [place, content] of contents) {
    const [top = ''] = /^(?:\.\.\/)*[^/]*\/?/.exec(pathFrom(home, place)) ?? [];
    found.set(top, (found.get(top) ?? 0) + measure(content));
  }
  return found;
}
