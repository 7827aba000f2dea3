/**
 * Under `baton dev`, a built function runs in its work copy, where links lead to the project's own volumes.
 * The links are absent during a build, so a build that writes at such a path changes no data.
 */
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { textOf } from '../../os/kernel-files.ts';
import { contains } from '../files/left-out.ts';
import { entriesOf } from '../files/own-files.ts';
import type { WorkCopy } from './step.ts';

/** The files that SQLite keeps beside a database. */
const JOURNALS = ['-wal', '-shm', '-journal'];

interface Mount {
  readonly path: string;
  readonly isFile?: boolean;
}

const recordOf = ({ scratch }: WorkCopy): string => `${scratch}.links`;
const isLink = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true;

export function unlinkVolumes(copy: WorkCopy): void {
  for (const link of textOf(recordOf(copy)).split('\0')) if (link !== '' && isLink(link)) rmSync(link);
}

/** @param homes the directories of the copy in which the function's processes run */
export function linkVolumes(
  project: string,
  copy: WorkCopy,
  homes: readonly string[],
  mounts: readonly Mount[],
): void {
  const links = [...new Set(homes)].flatMap((home) =>
    mounts
      .filter(({ path }) => !path.startsWith('/'))
      .map(({ path, isFile }) => ({ link: join(home, path), own: join(project, path), isFile })),
  );
  writeFileSync(recordOf(copy), links.map(({ link }) => link).join('\0'));
  for (const { link, own, isFile } of links) {
    mkdirSync(dirname(link), { recursive: true });
    // A link of the project leads out of the copy, to the data itself.
    if (!contains(dirname(copy.scratch), realpathSync(dirname(link)))) continue;
    const isEmpty = isFile ? !existsSync(own) : entriesOf(own).length === 0;
    for (const end of ['', ...(isFile ? JOURNALS : [])]) {
      // As in a cluster, the output of the build fills a new volume.
      if (isEmpty && existsSync(link + end) && !isLink(link + end))
        cpSync(link + end, own + end, { recursive: true });
      rmSync(link + end, { recursive: true, force: true });
    }
    symlinkSync(own, link);
  }
}
