/**
 * Finds the packages that a program (a function that a command starts) needs if Yarn has installed them with
 * Plug'n'Play, for package-program.ts. There is no node_modules then: a hook that Node loads first finds
 * packages in zip archives (https://yarnpkg.com/advanced/pnpapi). So the artifact gets the hook and the
 * needed archives, and NODE_OPTIONS loads the hook.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative, resolve } from 'node:path';
import { findPackage, hasPlugAndPlay } from '../../recognize/node/installed-packages.ts';
import { manifestOf } from '../../../sources/manifest.ts';
import { ancestorsOf, contains } from '../../../sources/paths.ts';
import type { Needs } from '../plan.ts';
import { shellWord } from '../../../lib/text.ts';

const [HOOK, LOADER, DATA] = ['.pnp.cjs', '.pnp.loader.mjs', '.pnp.data.json'];

interface Locator {
  readonly name: string;
  readonly reference: string;
}

interface Api {
  findPackageLocator(path: string): Locator | null;
  getLocator(name: string, reference: unknown): Locator;
  getPackageInformation(locator: Locator): {
    readonly packageLocation: string;
    readonly packageDependencies: ReadonlyMap<string, unknown>;
  };
  resolveVirtual(path: string): string | null;
}

/**
 * Returns the files to add to the artifact, and the shell command that sets NODE_OPTIONS. The result is
 * undefined if the packages are not installed this way.
 * @param home the program's directory
 */
export function plugAndPlay(home: string): Needs | undefined {
  const root = ancestorsOf(home).find(hasPlugAndPlay);
  const { dependencies = {}, devDependencies = {} } = manifestOf(home);
  const names = Object.keys(dependencies);
  // If node_modules has all dependencies, the hook may be left over from an earlier installation.
  if (root === undefined || names.every((name) => findPackage(name, home) !== undefined)) return undefined;
  const api = createRequire(join(root, HOOK))(join(root, HOOK)) as Api;
  const own = api.findPackageLocator(`${home}/`);
  if (own === null) return undefined;
  const paths = locations(api, own, (name) => name in dependencies || !(name in devDependencies)).filter(
    (path) => !contains(home, path) && !contains(path, home) && existsSync(path),
  );
  // Other paths than these are members of the workspace, which are added as sources.
  const isInstalled = (path: string): boolean => /\.zip$|\/node_modules\//.test(path);
  const option = (flag: string, file: string): string =>
    existsSync(join(root, file))
      ? `'${flag} "'"$PWD"/${shellWord(relative(home, join(root, file)))}'" '`
      : '';
  return {
    sources: paths.filter((path) => !isInstalled(path)),
    setup: [
      `export NODE_OPTIONS=${option('--require', HOOK)}${option('--experimental-loader', LOADER)}"$NODE_OPTIONS"`,
    ],
    addTo(tree, choice) {
      for (const file of [HOOK, LOADER, DATA].map((name) => join(root, name)))
        if (existsSync(file)) tree.add(file);
      for (const path of paths)
        if (isInstalled(path)) tree.add(path, { isLenient: true });
        else choice.addNamed(path);
      return [];
    },
  };
}

/**
 * Returns the archives and directories of a package and its dependencies, at any depth. `isWanted` selects
 * among the direct dependencies.
 */
function locations(api: Api, own: Locator, isWanted: (name: string) => boolean): readonly string[] {
  const queue = new Map([['', own]]);
  const paths = new Set<string>();
  for (const locator of queue.values()) {
    const { packageLocation, packageDependencies } = api.getPackageInformation(locator);
    paths.add(resolve(api.resolveVirtual(packageLocation) ?? packageLocation).replace(/(?<=\.zip)\/.*/, ''));
    for (const [name, reference] of packageDependencies) {
      // The reference is null for a peer dependency that nobody provides.
      if (reference === null || (locator === own && !isWanted(name))) continue;
      const next = api.getLocator(name, reference);
      if (next.name !== own.name || next.reference !== own.reference)
        queue.set(`${next.name}@${next.reference}`, next);
    }
  }
  return [...paths];
}
