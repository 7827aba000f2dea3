/** Node packages with machine code, where the workers differ from this machine. */
import { cpSync, existsSync, mkdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { OWN_PLATFORM } from '../../os/machine.ts';
import type { Surroundings } from '../kinds/project.ts';
import { findPackage, locatePackage, manifestOf } from '../node/installed-packages.ts';
import { ancestorsOf, contains } from '../files/left-out.ts';
import { entriesOf } from '../files/own-files.ts';
import { headOf, invalidPath } from '../files/source.ts';
import type { ForeignPackagesStep, Step, WorkCopy } from './step.ts';

const ELF_MACHINES: Readonly<Record<number, string>> = { 62: 'amd64', 183: 'arm64' };

/** The directories of the installed packages that a project needs at run time, without links. @param others names of further packages that it needs */
export function productionPackages(directory: string, others: readonly string[] = []): ReadonlySet<string> {
  const found = new Set([
    realpathSync(directory),
    ...others.flatMap((name) => findPackage(name, directory) ?? []),
  ]);
  for (const from of found) {
    const { name, dependencies, optionalDependencies, peerDependencies } = manifestOf(from);
    const names = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
    // `prisma generate` writes the client there.
    for (const one of name === '@prisma/client' ? [...names, '.prisma'] : names) {
      const path = findPackage(one, from);
      if (path !== undefined) found.add(path);
    }
  }
  return found;
}

/**
 * Packages such as sharp have an optional dependency for each platform. The workers' ones are added beside this machine's, which the build
 * needs: https://docs.npmjs.com/cli/configuring-npm/package-json#optionaldependencies
 */
export function foreignPackagesStep(platform: string): Step {
  return { action: 'foreign-packages', shown: `add the optional packages for ${platform}`, platform };
}

/** The optional dependencies of a package that are named for the platform, and not installed. */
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

/** Whether an installed package has machine code for that platform. */
export function runsOn(path: string, platform: string): boolean {
  const addons = addonsOf(path).map(platformsOfCode);
  if (addons.length > 0) return addons.some((all) => all?.includes(platform) ?? true);
  return missingVariants(path, platform).length === 0;
}

/** The addons that an installation compiles or downloads. A package that names its systems, such as fsevents, is optional. */
function addonsOf(path: string): readonly string[] {
  if (manifestOf(path).os !== undefined) return [];
  const bindings = entriesOf(join(path, 'lib/binding')).map(({ name }) => `lib/binding/${name}`);
  return ['.', 'build/Release', 'client', ...bindings].flatMap((place) =>
    entriesOf(join(path, place))
      .filter((entry) => entry.isFile() && entry.name.endsWith('.node'))
      .map(({ name }) => join(path, place, name)),
  );
}

/** By the header of ELF (elf(5)), Mach-O or a Windows library. @returns undefined for other content */
function platformsOfCode(file: string): readonly string[] | undefined {
  const head = headOf(file, 20);
  if (head.startsWith('\x7FELF')) return [`linux/${ELF_MACHINES[head.charCodeAt(18)]}`];
  if (/^(?:\u00CF\u00FA\u00ED\u00FE|\u00CA\u00FE\u00BA\u00BE)/.test(head))
    return ['darwin/amd64', 'darwin/arm64'];
  return head.startsWith('MZ') ? [] : undefined;
}

export async function addForeignPackages({ platform }: ForeignPackagesStep, copy: WorkCopy): Promise<void> {
  const wanted = [...productionPackages(copy.directory)].flatMap((owner) => missingVariants(owner, platform));
  if (wanted.length === 0) return;
  const cwd = join(copy.scratch, 'foreign');
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd);
  // Aliases, because two owners may need different versions.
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

/** @throws BatonError `invalid-argument` if the installation compiled an addon that the workers cannot load */
export function demandLoadableAddons(
  shown: string,
  directory: string,
  { workers, interpreters = [] }: Surroundings,
): void {
  const own = interpreters.find(({ wish }) => wish.language === 'Node')?.release ?? process.versions.node;
  const major = (version: string): number => Number.parseInt(version, 10);
  const isSamePlatform = workers.platform === OWN_PLATFORM;
  if (isSamePlatform && major(workers.node) === major(own)) return;
  for (const path of productionPackages(directory)) {
    const { name, dependencies = {} } = manifestOf(path);
    // Node-API is the same in all versions of Node.
    if (isSamePlatform && 'node-addon-api' in dependencies) continue;
    if (entriesOf(join(path, 'build/Release')).some((entry) => entry.name.endsWith('.node')))
      throw invalidPath(
        `${shown}: ${name} was compiled for Node ${major(own)} on ${OWN_PLATFORM}, and the workers have Node ${major(workers.node)} on ${workers.platform}`,
        'deploy from a machine like the workers, or write a Dockerfile and add --dockerfile',
      );
  }
}
