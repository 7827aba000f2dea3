/** What a bundled module needs at run time that is not in the bundle. */
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { BuildResult } from 'esbuild';
import { filesBeside, looksBeside, looksFromOthers } from './beside.ts';
import { hasAddon, packageOf, type InstalledPackages } from './installed-packages.ts';
import { namedPackages, packagesInTexts } from './runtime-names.ts';

export type Output = BuildResult<{ metafile: true; write: false }>;

export interface RuntimeNeeds {
  /** Absolute paths of the bundled files that are the function's own. */
  readonly own: readonly string[];
  /** Directories of installed packages. */
  readonly packages: readonly string[];
  /** Path in the artifact → path. */
  readonly files: ReadonlyMap<string, string>;
  readonly notices: readonly string[];
}

/** @param root the directory of the function's first module */
export function runtimeNeeds(output: Output, root: string, packages: InstalledPackages): RuntimeNeeds {
  const own: string[] = [];
  const needed = new Set<string>();
  const seen = new Set<string>();
  let isAnyNamed = false;
  for (const [input, { imports }] of Object.entries(output.metafile.inputs)) {
    const file = resolve(root, input);
    const owner = packageOf(file);
    if (owner === undefined) {
      if (existsSync(file)) own.push(file);
      continue;
    }
    const { directory } = owner;
    for (const { path } of imports) {
      const imported = packageOf(resolve(root, path));
      if (imported !== undefined && imported.directory !== directory)
        packages.addImport(directory, imported.name, imported.directory);
    }
    isAnyNamed ||= looksFromOthers(file);
    if (looksBeside(file) || (!seen.has(directory) && hasAddon(directory))) needed.add(directory);
    seen.add(directory);
  }
  const code = own.map((file) => readFileSync(file, 'utf8')).join('\n');
  const named = namedPackages(output.warnings, root, code, packages);
  const { found, notices } = filesBeside(own, root);
  return {
    own,
    packages: [...needed, ...named.found, ...(isAnyNamed ? packagesInTexts(code, root) : [])],
    files: found,
    notices: [...named.notices, ...notices],
  };
}
