/** Node packages with machine code, where the workers differ from this machine. */
import { cpSync, existsSync, mkdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { OWN_PLATFORM } from '../../os/machine.ts';
import type { Surroundings } from '../kinds/project.ts';
import { findPackage, locatePackage, manifestOf } from '../node/installed-packages.ts';
import { ancestorsOf, contains } from '../files/left-out.ts';
import { entriesOf } from '../files/own-files.ts';
import { invalidPath } from '../files/source.ts';
import type { ForeignPackagesStep, Step, WorkCopy } from './step.ts';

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

export async function addForeignPackages({ platform }: ForeignPackagesStep, copy: WorkCopy): Promise<void> {
  const [system = '', architecture = ''] = platform.replace('amd64', 'x64').split('/');
  const isForWorkers = new RegExp(`(?:^|[/-])${system}-${architecture}(?:-gnu|-glibc)?$`);
  const wanted = [...productionPackages(copy.directory)].flatMap((owner) =>
    Object.entries(manifestOf(owner).optionalDependencies ?? {})
      .filter(([name]) => isForWorkers.test(name) && locatePackage(name, owner) === undefined)
      .map(([name, version]) => ({ owner, name, version })),
  );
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
