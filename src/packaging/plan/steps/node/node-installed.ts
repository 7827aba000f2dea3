/**
 * Checks the packages that a Node project has already installed against its lock file, its package.json and
 * the workers' platform. If they do not fit, needed-steps.ts plans a build instead of deploying them.
 */
import { basename, join } from 'node:path';
import semver from 'semver';
import { OWN_PLATFORM } from '../../../../os/machine.ts';
import { contains } from '../../../../sources/paths.ts';
import { codeIn } from '../../../common/named-files.ts';
import { membersOf, workspaceOf } from '../../../../sources/project-root.ts';
import { referencesIn } from '../../../common/references.ts';
import type { Project } from '../../../recognize/project.ts';
import {
  findPackage,
  hasPlugAndPlay,
  locatePackage,
  packageOf,
  withDependencies,
} from '../../../recognize/node/installed-packages.ts';
import { manifestOf } from '../../../../sources/manifest.ts';
import { isNative, runsOn } from '../../../recognize/node/native-packages.ts';
import { managerOf } from './package-manager.ts';
import { readSourceText } from '../../../../config/text.ts';

/**
 * These patterns find the name and the version of all packages in a lock file. npm's file is JSON, whose
 * entries have the version before any other table.
 */
const NPM_ENTRY = /node_modules\/((?:@[^/"]+\/)?[^/"]+)":\s*\{[^{}]*?"version":\s*"([^"]+)"/g;
const LOCK_ENTRIES: Readonly<Record<string, RegExp>> = {
  'package-lock.json': NPM_ENTRY,
  'npm-shrinkwrap.json': NPM_ENTRY,
  'pnpm-lock.yaml': /^ {2}'?\/?((?:@[^/\s]+\/)?[^/@\s]+)[@/](\d[^\s(_':]*)/gm,
  'yarn.lock': /^"?(@?[^@\s]+)@.*:\r?\n {2}version:? "?([^"\s]+)/gm,
  'bun.lock': /: \["(@?[^@"]+)@(\d[^"]*)"/g,
};

/**
 * Whether the code imports a dependency that is not installed. A dependency that the code does not import may
 * be missing on purpose, as in the standalone output of Next.js.
 */
export function lacksImportedPackage(directory: string): boolean {
  // Yarn's Plug'n'Play installs no node_modules, so nothing can be looked up there.
  if (hasPlugAndPlay(workspaceOf(directory) ?? directory)) return false;
  const { dependencies = {}, optionalDependencies = {} } = manifestOf(directory);
  const missing = Object.keys(dependencies).filter(
    (name) => !(name in optionalDependencies) && locatePackage(name, directory) === undefined,
  );
  const imports = missing.length === 0 ? [] : codeIn(directory).flatMap((file) => referencesIn(file).imports);
  return imports.some((path) => missing.some((name) => contains(name, path)));
}

/**
 * Returns the reason why the installed packages cannot be deployed, or undefined if they can, or there are
 * none.
 */
export async function packagesMismatch(project: Project): Promise<string | undefined> {
  const { directory } = project;
  const installed = [...withDependencies([directory, ...membersOf(directory)])].filter(
    (path) => path !== directory && packageOf(path) !== undefined,
  );
  if (installed.length === 0) return undefined;
  const unpinned = (await lockMismatch(directory, installed)) ?? rangeMismatch(directory);
  if (unpinned !== undefined) return unpinned;
  const native = installed.filter(isNative);
  // The surroundings describe the workers. They are only fetched if a package has machine code.
  const surroundings = native.length === 0 ? undefined : await project.surroundingsIfUniform();
  if (surroundings === undefined) return undefined;
  const { platform, node } = surroundings.workers;
  const foreign = native.find((path) => !runsOn(path, surroundings));
  const target = platform === OWN_PLATFORM ? `${platform} with Node ${node}` : platform;
  return foreign && `${manifestOf(foreign).name ?? basename(foreign)} was not installed for ${target}`;
}

/**
 * Returns a reason if an installed package has another version than the lock file gives it. Only the lock
 * files of `LOCK_ENTRIES` are read.
 */
async function lockMismatch(directory: string, installed: readonly string[]): Promise<string | undefined> {
  const root = workspaceOf(directory) ?? directory;
  const { lock = '' } = await managerOf(root);
  const pattern = LOCK_ENTRIES[lock];
  if (pattern === undefined) return undefined;
  const locked = new Map<string, string[]>();
  for (const [, name = '', version = ''] of readSourceText(join(root, lock)).matchAll(pattern))
    locked.getOrInsert(name, []).push(version);
  for (const path of installed) {
    const { version } = manifestOf(path);
    const name = packageOf(path)?.name ?? '';
    const versions = locked.get(name);
    if (version !== undefined && versions?.includes(semver.valid(version) ?? version) === false)
      return `${name} ${version} is installed, and ${lock} has ${versions.join(', ')}`;
  }
  return undefined;
}

/**
 * Compares the installed versions with the ranges of `dependencies` in package.json. An override replaces the
 * range of a dependency, so with overrides, or any setting under `pnpm`, only the lock file is checked.
 */
function rangeMismatch(directory: string): string | undefined {
  const root = manifestOf(workspaceOf(directory) ?? directory);
  if (['overrides', 'resolutions', 'pnpm'].some((key) => key in root)) return undefined;
  for (const [name, range] of Object.entries(manifestOf(directory).dependencies ?? {})) {
    const path = findPackage(name, directory);
    const version = path === undefined ? undefined : manifestOf(path).version;
    if (version === undefined || semver.validRange(range) === null) continue;
    if (!semver.satisfies(version, range, { includePrerelease: true }))
      return `${name} ${version} is installed, and package.json asks for ${range}`;
  }
  return undefined;
}
