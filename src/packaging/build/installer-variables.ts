/**
 * Finds a changed environment variable that an installation of packages may read. installation.ts then
 * installs the packages again. Not every change counts, because most variables are for the running program.
 */
import { join } from 'node:path';
import { ownFiles } from '../../sources/own-files.ts';
import { manifestOf } from '../../sources/manifest.ts';
import { digestOf } from '../common/cache/cache.ts';
import { isCompilerVariable } from './python/compiled-wheels.ts';
import { mentionedIn } from '../common/mentions.ts';
import { installedPackages } from '../recognize/node/installed-packages.ts';
import { INSTALL_SCRIPTS } from '../recognize/scripts/names.ts';

/**
 * Matches the variables that configure package managers and common install scripts, and flags such as CFLAGS.
 */
const OF_TOOLS =
  /^(?:(?:npm_config|yarn|pnpm|bun|pip|pipenv|uv|poetry|prisma|puppeteer|playwright)_|\w+flags$)/i;
/**
 * Matches the variables that are ignored, because they differ between two terminals, or are set by the
 * installation's step.
 */
const IGNORED = /^(?:_|PATH|OLDPWD|SHLVL|CI|NODE_ENV|npm_config_(?:user_agent|loglevel|yes))$/;
const CODE = /\.(?:[cm]?js|sh|py|gypi?)$/;

/** The digests of variables, by name. The values may be credentials, so they are not stored. */
export type VariableDigests = Readonly<Record<string, string>>;

export function variableDigests(env: NodeJS.ProcessEnv): VariableDigests {
  const entries = Object.entries(env).filter(([name]) => !IGNORED.test(name));
  return Object.fromEntries(entries.map(([name, value]) => [name, digestOf([name, value])]));
}

/**
 * Returns the name of a changed variable that requires a new installation, if there is one. A variable does
 * if it configures an installer or a compiler, or if one of `inputs` or a package with an install script
 * mentions it.
 * @param root the directory that has the installed packages
 * @param inputs the files that the installation reads, such as manifests and lock files
 */
export function changedInstallerVariable(
  before: VariableDigests,
  now: VariableDigests,
  root: string,
  inputs: readonly string[],
): string | undefined {
  const changed = Object.keys({ ...before, ...now }).filter((name) => before[name] !== now[name]);
  const ofTool = changed.find((name) => OF_TOOLS.test(name) || isCompilerVariable(name));
  if (changed.length === 0 || ofTool !== undefined) return ofTool;
  return mentionedIn([...inputs, ...scriptedPackages(root).flatMap(codeOfPackage)], changed)[0];
}

/** Returns the directories of the installed packages that have an install script. */
export function scriptedPackages(root: string): readonly string[] {
  return installedPackages(root).filter((at) =>
    INSTALL_SCRIPTS.some((name) => manifestOf(at).scripts?.[name]),
  );
}

export function codeOfPackage(directory: string): readonly string[] {
  return [join(directory, 'package.json'), ...ownFiles(directory).files.filter((file) => CODE.test(file))];
}
