/**
 * Handles Node packages with machine code, for workers that differ from this machine. Such code is in an
 * addon, which is a `.node` file, or in a variant, which is an optional dependency for one platform. This
 * file judges whether installed packages fit the workers, and has the build step that adds the variants for
 * their platform. It also follows the declared dependencies of installed packages.
 */
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Surroundings } from '../../kinds/project.ts';
import { findPackage, locatePackage, manifestOf } from '../../node/installed-packages.ts';
import { ancestorsOf, contains } from '../../files/left-out.ts';
import { entriesOf } from '../../files/own-files.ts';
import { binaryOf } from '../../finish/binary.ts';
import { misfitOf } from '../../finish/misfit.ts';
import { installedPackages } from './production-packages.ts';
import type { ForeignPackagesStep, Step, WorkCopy } from '../step.ts';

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
  const { name, dependencies, optionalDependencies, peerDependencies } = manifestOf(directory);
  const names = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
  // `prisma generate` writes the client into this directory.
  if (name === '@prisma/client') names.push('.prisma');
  return names.flatMap((one) => findPackage(one, directory) ?? []);
}

/**
 * Creates the step that adds the workers' variants of packages. Packages such as sharp have an optional
 * dependency for each platform
 * (https://docs.npmjs.com/cli/configuring-npm/package-json#optionaldependencies). The workers' ones are added
 * beside this machine's, which the build needs.
 */
export function foreignPackagesStep(platform: string): Step {
  return { action: 'foreign-packages', shown: `add the optional packages for ${platform}`, platform };
}

/** Returns the optional dependencies of a package that are named for the platform, and not installed. */
function missingVariants(
  owner: string,
  platform: string,
): readonly { owner: string; name: string; version: string }[] {
  const [system = '', architecture = ''] = platform.replace('amd64', 'x64').split('/');
  const isForWorkers = new RegExp(`(?:^|[/-])${system}-${architecture}(?:-gnu|-glibc)?$`);
  return Object.entries(manifestOf(owner).optionalDependencies ?? {})
    .filter(([name]) => isForWorkers.test(name) && locatePackage(name, owner) === undefined)
    .map(([name, version]) => ({ owner, name, version }));
}

/** Whether the machine code of an installed package depends on the platform for which it was installed. */
export function isNative(path: string): boolean {
  const variants = Object.keys(manifestOf(path).optionalDependencies ?? {}).flatMap(
    (name) => findPackage(name, path) ?? [],
  );
  return variants.some((one) => manifestOf(one).cpu !== undefined) || addonsOf(path).length > 0;
}

/**
 * Whether an installed package seems to be for the workers. This only decides whether to build, and
 * machine-code.ts checks the result.
 */
export function runsOn(path: string, surroundings: Surroundings): boolean {
  const addons = addonsOf(path);
  if (addons.length === 0) return missingVariants(path, surroundings.workers.platform).length === 0;
  return addons.some((file) => {
    const binary = binaryOf(file);
    return binary === undefined || misfitOf(file, binary, surroundings) === undefined;
  });
}

/**
 * Returns a package's addons in the usual places. A package that names its systems, such as fsevents, is
 * optional, so it counts as having none.
 */
function addonsOf(path: string): readonly string[] {
  if (manifestOf(path).os !== undefined) return [];
  const bindings = entriesOf(join(path, 'lib/binding')).map(({ name }) => `lib/binding/${name}`);
  return ['.', 'build/Release', 'client', ...bindings].flatMap((place) =>
    entriesOf(join(path, place))
      .filter((entry) => entry.isFile() && entry.name.endsWith('.node'))
      .map(({ name }) => join(path, place, name)),
  );
}

/**
 * Runs the step of `foreignPackagesStep`. npm installs the missing variants into a temporary directory, from
 * which they are copied to where their owners find them.
 */
export async function addForeignPackages({ platform }: ForeignPackagesStep, copy: WorkCopy): Promise<void> {
  // Development dependencies get their variants too, since a command may run one, such as tsx.
  const wanted = [copy.directory, ...installedPackages(copy.root)].flatMap((owner) =>
    missingVariants(owner, platform),
  );
  if (wanted.length === 0) return;
  const cwd = join(copy.scratch, 'foreign');
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd);
  // The variants are installed under aliases, because two packages may need different versions of one.
  const aliases = wanted.map(({ name, version }, i) => [`package-${i}`, `npm:${name}@${version}`]);
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ dependencies: Object.fromEntries(aliases) }));
  if (existsSync(join(copy.root, '.npmrc'))) cpSync(join(copy.root, '.npmrc'), join(cwd, '.npmrc'));
  await copy.run(['npm', 'install', '--force', '--ignore-scripts', '--omit=optional', '--no-audit'], {
    cwd,
  });
  for (const [i, { owner, name }] of wanted.entries()) {
    const beside = ancestorsOf(dirname(owner)).find((at) => at.endsWith('/node_modules'));
    const place = beside !== undefined && contains(copy.root, beside) ? beside : join(owner, 'node_modules');
    cpSync(join(cwd, `node_modules/package-${i}`), join(place, name), { recursive: true });
  }
}
