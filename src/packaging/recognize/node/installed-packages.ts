/** Finds a project's installed Node packages, and follows their declared dependencies. */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { manifestOf, type Manifest } from '../../../sources/manifest.ts';
import { ancestorsOf, entriesOf } from '../../../sources/paths.ts';
import { membersOf, workspaceOf } from '../../../sources/project-root.ts';
import type { Project } from '../project.ts';

/** The last `node_modules/NAME` or `node_modules/@SCOPE/NAME` of a path. */
const PACKAGE = /^.*[\\/]node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/;
/** The packages that install addons, and are not loaded at run time. */
export const INSTALLERS: readonly string[] = ['prebuild-install', 'node-addon-api', 'node-gyp'];
/** The packages that find an addon at run time. */
const FINDERS = ['bindings', 'node-gyp-build', '@mapbox/node-pre-gyp'];

export interface Package {
  readonly directory: string;
  readonly name: string;
}

/** Returns the installed package that a file belongs to, or undefined for the function's own files. */
export function packageOf(file: string): Package | undefined {
  const match = PACKAGE.exec(file);
  return match === null ? undefined : { directory: match[0], name: (match[1] ?? '').replaceAll('\\', '/') };
}

/**
 * Looks for a package as Node does, upwards from the directory `from`. Returns its path in a node_modules,
 * which may be a link.
 */
export function locatePackage(name: string, from: string): string | undefined {
  return ancestorsOf(from)
    .map((at) => join(at, 'node_modules', name))
    .find((path) => existsSync(path));
}

/** Returns the directory of a package as `locatePackage` finds it, with links resolved. */
export function findPackage(name: string, from: string): string | undefined {
  const path = locatePackage(name, from);
  return path === undefined ? undefined : realpathSync(path);
}

/**
 * Whether a package seems to have a native addon, which is compiled code that Node loads from a file. A
 * binding.gyp and certain dependencies count as signs of one.
 */
export function hasAddon(directory: string): boolean {
  if (existsSync(join(directory, 'binding.gyp'))) return true;
  const { dependencies = {}, optionalDependencies = {} } = manifestOf(directory);
  if ([...INSTALLERS, ...FINDERS].some((name) => name in dependencies)) return true;
  // Some packages have an optional package with the addon for each platform, which the key `cpu` shows
  // (https://docs.npmjs.com/cli/configuring-npm/package-json#cpu).
  return Object.keys(optionalDependencies).some((name) => {
    const found = findPackage(name, directory);
    return found !== undefined && manifestOf(found).cpu !== undefined;
  });
}

/**
 * Whether a file is an ES module by its extension or, in an installed package, by the `type` in the nearest
 * package.json.
 */
export function isModule(file: string): boolean {
  if (/\.[cm]js$/.test(file)) return file.endsWith('.mjs');
  for (let at = dirname(file); packageOf(at) !== undefined; at = dirname(at))
    if (existsSync(join(at, 'package.json'))) return manifestOf(at).type === 'module';
  return false;
}

/**
 * Returns the names under `dependencies` in a directory's package.json. At the root of a workspace, they
 * include those of its members.
 */
export function declaredDependencies(directory: string): readonly string[] {
  return [directory, ...membersOf(directory)].flatMap((at) => Object.keys(manifestOf(at).dependencies ?? {}));
}

/** Whether Yarn's Plug'n'Play has installed packages at this root, which then has no node_modules. */
export function hasPlugAndPlay(root: string): boolean {
  return existsSync(join(root, '.pnp.cjs'));
}

/**
 * Whether the packages in package.json seem to be installed, or there are none. Any node_modules or .pnp.cjs
 * in the project or at the root of its workspace counts as an installation.
 */
export function hasNodePackages({ directory, packages }: Project): boolean {
  const places = [directory, workspaceOf(directory) ?? directory];
  const dependencies = declaredDependencies(directory);
  const needed = dependencies.length > 0 ? dependencies : [...packages];
  return (
    places.some((at) => existsSync(join(at, 'node_modules')) || hasPlugAndPlay(at)) ||
    needed.every((name) => locatePackage(name, directory) !== undefined)
  );
}

/** Returns the directories of these packages and of all that they depend on, with links resolved. */
export function withDependencies(directories: readonly string[]): ReadonlySet<string> {
  const found = new Set(directories);
  for (const from of found) for (const path of dependenciesOf(from)) found.add(path);
  return found;
}

/**
 * Returns the directories of a package's installed dependencies, including optional and peer dependencies,
 * but not `devDependencies`.
 */
export function dependenciesOf(directory: string): readonly string[] {
  return neededNames(manifestOf(directory)).flatMap((one) => findPackage(one, directory) ?? []);
}

/** Returns the names of the packages that a package may load at run time. */
export function neededNames({
  name,
  dependencies,
  optionalDependencies,
  peerDependencies,
}: Manifest): readonly string[] {
  const names = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
  // `prisma generate` writes the client into this directory.
  return name === '@prisma/client' ? [...names, '.prisma'] : names;
}

/**
 * Returns the directories of the packages that are installed for a project and its members, also in the
 * stores of pnpm and Bun. Links to packages are skipped.
 */
export function installedPackages(root: string): readonly string[] {
  const packages: string[] = [];
  const directories = moduleDirectories(root);
  for (const directory of directories)
    for (const { name } of entriesOf(directory).filter((entry) => entry.isDirectory())) {
      const path = join(directory, name);
      const isInStore = basename(directory).startsWith('.');
      const isGroup = !isInStore && (name.startsWith('@') || ['.pnpm', '.bun'].includes(name));
      directories.push(isGroup ? path : join(path, 'node_modules'));
      if (!isGroup && !isInStore && !name.startsWith('.')) packages.push(path);
    }
  return packages;
}

export function moduleDirectories(root: string): string[] {
  return [root, ...membersOf(root)].map((at) => join(at, 'node_modules'));
}
