/**
 * Keeps the site that the user's own build has written out of baton's work copy, because few generators
 * delete the page of a source that is gone. kinds/table.ts calls this for a project that may be a static
 * site.
 *
 * Only the build shows where it writes. So the earlier site is recognized as a directory with an index page,
 * which Git ignores and in which it tracks no file. Unless it is declared, or has a usual name and is at the
 * top, it may also be an input, such as the pages of another generator. build.ts finds that out.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { GitStatus } from '../../common/git-status.ts';
import { contains, entriesOf } from '../../../sources/paths.ts';
import { isLeftOut } from '../../../sources/left-out.ts';
import { isDependencies } from '../../../sources/own-files.ts';
import type { AssetsKey } from '../../request.ts';
import type { Steps } from './step.ts';
import { GENERATOR_OUTPUT } from '../../common/output-directories.ts';

/** Matches the names of directories that a build may read, and those of reports. */
const INPUT =
  /^(?:src|content|pages|_?(?:templates|layouts|includes)|themes?|static|assets|vendor|coverage|htmlcov|playwright-report)$/;
/** The most directories from the project to its site, as in docs/_build/html. */
const MAX_DEPTH = 3;

/**
 * Returns the steps with the earlier site among their withheld or doubtful paths.
 * @throws BatonError `io` if Git fails
 */
export function withoutEarlierSite(directory: string, assets: AssetsKey | undefined, steps: Steps): Steps {
  if (steps.build.length === 0) return steps;
  const { withheld = [], notes = [] } = steps;
  const home = realpathSync(directory);
  const git = new GitStatus(home);
  const isWithheld = (at: string): boolean => withheld.some((one) => contains(one, at));
  const isEarlier = (at: string): boolean =>
    isWithheld(at) || git.ignoresAll(join(home, relative(directory, at)));
  const declared = declaredBy(assets, directory);
  const found = declared ?? directoriesWithPage(directory);
  const usual = found
    .filter((at) => declared !== undefined || GENERATOR_OUTPUT.test(basename(at)))
    .filter(isEarlier);
  // A directory of another name counts only at the top, and if no other can be the site.
  const sites = (
    usual.length > 0 ? usual : found.filter((at) => dirname(at) === directory).filter(isEarlier)
  ).filter((at) => !isWithheld(at));
  if (sites.length === 0) return steps;
  const isCertain = (at: string): boolean =>
    declared !== undefined || (dirname(at) === directory && GENERATOR_OUTPUT.test(basename(at)));
  return {
    ...steps,
    withheld: [...withheld, ...sites.filter(isCertain)],
    doubtful: sites.filter((at) => !isCertain(at)),
    notes: [...notes, ...sites.map((at) => `the build starts without ${relative(directory, at)}/`)],
  };
}

/**
 * Returns the existing directory in the project that the key `assets` names, or undefined if it names none.
 */
function declaredBy(assets: AssetsKey | undefined, directory: string): readonly string[] | undefined {
  if (assets?.directory === undefined) return undefined;
  const paths = [resolve(assets.from, assets.directory), resolve(directory, assets.directory)];
  return paths.filter((at) => contains(directory, at) && existsSync(at)).slice(0, 1);
}

export function hasIndexPage(directory: string): boolean {
  return ['index.html', '200.html'].some((name) => existsSync(join(directory, name)));
}

/** Returns the directories below this one that have an index page, and may be the output of a build. */
function directoriesWithPage(directory: string, depth = 1): readonly string[] {
  return entriesOf(directory).flatMap((entry) => {
    const at = join(directory, entry.name);
    if (!entry.isDirectory() || INPUT.test(entry.name) || isDependencies(at) || isLeftOut(at)) return [];
    if (hasIndexPage(at)) {
      const isSource = depth < MAX_DEPTH && !GENERATOR_OUTPUT.test(entry.name);
      return [at, ...(isSource ? directoriesWithPage(at, depth + 1) : [])];
    }
    return depth < MAX_DEPTH ? directoriesWithPage(at, depth + 1) : [];
  });
}
