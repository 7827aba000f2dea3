/**
 * Copies a package with the dependencies that it needs at run time, from wherever a package manager has put
 * them.
 */
import {
  chmodSync,
  constants,
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readJson } from '../files.ts';

type Ranges = Readonly<Record<string, string>>;

export interface Manifest {
  readonly name?: string;
  readonly version?: string;
  readonly engines?: { readonly node?: string };
  readonly files?: readonly string[];
  readonly dependencies?: Ranges;
  readonly optionalDependencies?: Ranges;
  readonly peerDependencies?: Ranges;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
}

export const manifestOf = (directory: string): Manifest =>
  (readJson(join(directory, 'package.json')) as Manifest | undefined) ?? {};

/** The files that `npm pack` would include. An exclusion in `files` is one path, or one name at any depth. */
export function copyOwnFiles(source: string, target: string): void {
  const { files = [] } = manifestOf(source);
  const excluded = new Set(
    files.filter((name) => name.startsWith('!')).map((name) => join(source, name.slice(1))),
  );
  const isExcluded = (path: string): boolean => excluded.has(path) || files.includes(`!**/${basename(path)}`);
  mkdirSync(target, { recursive: true });
  for (const name of ['package.json', 'README.md', 'LICENSE', ...files])
    if (existsSync(join(source, name)))
      copyTree(join(source, name), join(target, name), isExcluded, copyFile);
}

/** The directory of each dependency, by its path in the copy. */
export type DependencyPlan = ReadonlyMap<string, string>;

/** @returns the real directory of the package that Node would load; undefined: there is none */
export type Resolver = (name: string, from: string) => string | undefined;

/**
 * Node's lookup (https://nodejs.org/api/modules.html#loading-from-node_modules-folders).
 * @param isAllowed the directories that it may search
 */
export function resolver(isAllowed: (directory: string) => boolean = () => true): Resolver {
  return (name, from) => {
    const found = upFrom(from)
      .filter(isAllowed)
      .map((directory) => join(directory, 'node_modules', name))
      .find((path) => existsSync(join(path, 'package.json')));
    return found === undefined ? undefined : realpathSync(found);
  };
}

function upFrom(directory: string): string[] {
  const above = dirname(directory);
  return above === directory ? [directory] : [directory, ...upFrom(above)];
}

/**
 * Each dependency goes to the top, unless another version is visible there; then it goes below its dependent.
 * @returns the name of a missing dependency instead, if there is one
 */
export function planDependencies(source: string, resolve: Resolver): DependencyPlan | string {
  const plan = new Map<string, string>();
  const queue = [{ place: '.', directory: realpathSync(source) }];
  for (const { place, directory } of queue) {
    const { dependencies, optionalDependencies, peerDependencies, peerDependenciesMeta } =
      manifestOf(directory);
    for (const name of Object.keys({ ...peerDependencies, ...dependencies, ...optionalDependencies })) {
      if (dependencies?.[name] === undefined && peerDependenciesMeta?.[name]?.optional === true) continue;
      const found = resolve(name, directory);
      if (found === undefined && optionalDependencies?.[name] === undefined) return name;
      if (found === undefined) continue;
      const visible = upFrom(place)
        .map((above) => plan.get(join(above, 'node_modules', name)))
        .find((one) => one !== undefined);
      if (visible !== undefined && manifestOf(visible).version === manifestOf(found).version) continue;
      const own = join(visible === undefined ? '.' : place, 'node_modules', name);
      plan.set(own, found);
      queue.push({ place: own, directory: found });
    }
  }
  return plan;
}

export function copyDependencies(plan: DependencyPlan, target: string): void {
  for (const [place, directory] of plan)
    copyTree(directory, join(target, place), (path) => path === join(directory, 'node_modules'), linkOrCopy);
}

export function copyTree(
  from: string,
  to: string,
  isExcluded: (path: string) => boolean,
  copy: typeof copyFile,
): void {
  const stat = statSync(from, { throwIfNoEntry: false });
  if (stat === undefined || isExcluded(from)) return;
  if (!stat.isDirectory()) return copy(from, to);
  mkdirSync(to, { recursive: true });
  for (const name of readdirSync(from)) copyTree(join(from, name), join(to, name), isExcluded, copy);
}

const publicMode = (mode: number): number => ((mode & 0o100) === 0 ? 0o644 : 0o755);

/** Everybody may read the copy, and only its owner may change it. */
export function copyFile(from: string, to: string): void {
  copyFileSync(from, to, constants.COPYFILE_FICLONE);
  chmodSync(to, publicMode(statSync(from).mode));
}

/**
 * For files that are replaced, but never changed in place. A link shares its owner and mode, so they must be
 * those of a copy.
 */
export function linkOrCopy(from: string, to: string): void {
  const { uid, mode } = statSync(from);
  try {
    if (uid === process.getuid?.() && (mode & 0o7777) === publicMode(mode))
      return linkSync(realpathSync.native(from), to);
  } catch {
    // It is on another file system.
  }
  return copyFile(from, to);
}
