/** A build installs development dependencies too. The artifact does without them, unless the program uses one. */
import { realpathSync } from 'node:fs';
import { basename, dirname, normalize, relative } from 'node:path';
import { findPackage, manifestOf, packageOf } from '../node/installed-packages.ts';
import { ancestorsOf, contains } from '../files/left-out.ts';
import { codeIn, NamedFiles } from '../files/named-files.ts';
import { ownFiles } from '../files/own-files.ts';
import { membersOf } from '../files/project-root.ts';
import { statOf } from '../files/source.ts';
import { commandWords, isRun } from '../node/workspace.ts';
import { withDependencies } from './native-packages.ts';
import { productionPackages } from './production-packages.ts';
import type { WorkCopy } from './step.ts';

const CACHE = /\/(?:node_modules\/\.(?:cache|vite[^/]*|astro)|\.next\/cache|\.svelte-kit)$/;

/**
 * @param isBundled the build has put the development dependencies that the server imports into its output
 * @returns whether a path in the built directory is left out
 */
export function developmentFiles(
  copy: WorkCopy,
  command: readonly string[],
  isBundled: boolean,
): (path: string) => boolean {
  const { directory } = copy;
  const { homes, words } = reachOf(directory, command);
  const runsTool = (at: string): boolean =>
    Object.keys(manifestOf(at).devDependencies ?? {}).some((name) => isRun(name, at, words));
  if ([...homes, ...membersOf(directory)].some(runsTool)) return (path) => CACHE.test(path);
  // A server may import a package that package.json lists for development, or not at all.
  const named = new NamedFiles({ home: directory, isLoaded: false, isOutsideOnly: true });
  named.scan(codeIn(directory).filter((file) => !/\.config\.\w+$|\.[cm]?tsx?$/.test(file)));
  const imported = [...named.imports].flatMap(([from, names]) => {
    const home = homes.findLast((at) => contains(at, from)) ?? directory;
    return [...names].flatMap((name) => findPackage(name, home) ?? []);
  });
  // The package manager knows neither the variants for the workers, nor the packages that the build has added.
  const needed = withDependencies([...productionPackages(copy), ...homes, ...(isBundled ? [] : imported)]);
  const kept = new Set([...needed].flatMap(ancestorsOf));
  return (path) => {
    if (CACHE.test(path)) return true;
    const isPackage = packageOf(path)?.directory === path && !/^[.@]/.test(basename(path));
    if (!isPackage) return false;
    const target = statOf(path) === undefined ? path : realpathSync(path);
    const isMember = packageOf(target) === undefined && contains(directory, target);
    return !isMember && !kept.has(target);
  };
}

/** The project and the packages in it that a command names, as in `npm start -w api`, and the words of all scripts that it runs there. */
function reachOf(
  directory: string,
  command: readonly string[],
): { homes: readonly string[]; words: ReadonlySet<string> } {
  const own = [...commandWords(directory, command)];
  const inner = ownFiles(directory)
    .files.filter((file) => basename(file) === 'package.json' && dirname(file) !== directory)
    .map(dirname)
    .filter((at) => {
      const { name } = manifestOf(at);
      return own.some((word) => word === name || contains(relative(directory, at), normalize(word)));
    });
  const words = new Set([...own, ...inner.flatMap((at) => [...commandWords(at, own)])]);
  return { homes: [directory, ...inner], words };
}
