/** A build installs development dependencies too. The artifact does without them, unless the program uses one. */
import { realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { manifestOf, packageOf } from '../node/installed-packages.ts';
import { ancestorsOf } from '../files/left-out.ts';
import { codeIn, NamedFiles } from '../files/named-files.ts';
import { statOf } from '../files/source.ts';
import { commandWords, isRun } from '../node/workspace.ts';
import { productionPackages } from './native-packages.ts';

const CACHE = /\/(?:node_modules\/\.(?:cache|vite[^/]*|astro)|\.next\/cache|\.svelte-kit)$/;

/**
 * @param isBundled the build has put the development dependencies that the server imports into its output
 * @returns whether a path in the built directory is left out
 */
export function developmentFiles(
  directory: string,
  command: readonly string[],
  isBundled: boolean,
): (path: string) => boolean {
  const tools = Object.keys(manifestOf(directory).devDependencies ?? {});
  const words = commandWords(directory, command);
  if (tools.some((name) => isRun(name, directory, words))) return (path) => CACHE.test(path);
  // A server may import a package that package.json lists for development, or not at all.
  const named = new NamedFiles({ home: directory, isLoaded: false, isOutsideOnly: true });
  named.scan(codeIn(directory).filter((file) => !/\.config\.\w+$|\.[cm]?tsx?$/.test(file)));
  const imported = [...named.imports.values()].flatMap((names) => [...names]);
  const needed = productionPackages(directory, isBundled ? [] : imported);
  const kept = new Set([...needed].flatMap(ancestorsOf));
  return (path) => {
    if (CACHE.test(path)) return true;
    const isPackage = packageOf(path)?.directory === path && !/^[.@]/.test(basename(path));
    return isPackage && !kept.has(statOf(path) === undefined ? path : realpathSync(path));
  };
}
