/** Installs a package beside the current release, for an upgrade. The running processes are not affected. */
import { existsSync, mkdirSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isOlderRelease } from '../../../api/client/client.ts';
import { BatonError } from '../../../lib/errors.ts';
import { jsonText, remove } from '../files.ts';
import { run, withProgress, type Surroundings } from '../machine.ts';
import {
  copyDependencies,
  copyOwnFiles,
  linkOrCopy,
  manifestOf,
  planDependencies,
  resolver,
  type DependencyPlan,
  type Resolver,
} from './package-copy.ts';
import { batonIn, natsServerIn, releasesOf, writeRelease } from './release.ts';

const notAPackage = (message: string, cause?: unknown): BatonError =>
  new BatonError('invalid-argument', `PACKAGE: ${message}`, {
    cause,
    fields: { path: 'PACKAGE' },
    hint: 'give the tarball that npm pack writes, or the directory of an installed baton',
  });

/** @param given a tarball or a directory @returns the directory of the new release, which has run once */
export async function stageRelease(at: Surroundings, given: string, isReplica: boolean): Promise<string> {
  const { machine, paths } = at;
  const stat = statSync(given, { throwIfNoEntry: false });
  if (stat === undefined) throw notAPackage(`${given} does not exist`);
  const work = join(realpathSync(releasesOf(paths)), 'unpacked');
  remove(work);
  mkdirSync(work, { mode: 0o700 });
  try {
    if (!stat.isDirectory()) await withProgress(at.progress, `unpacking ${given}`, () => unpack(given, work));
    at.progress(`installing it in ${paths.installation} …`);
    const source = stat.isDirectory() ? realpathSync(given) : work;
    demandBaton(source, given);
    const release = await writeRelease(at, source, await dependenciesOf(at, source, work));
    if (isReplica) linkOrCopy(natsServerIn(paths.current), natsServerIn(release));
    // The new code checks the settings, and brings in its own NATS server and binaries.
    const argv = [batonIn(release), 'host', 'check-release', ...(paths.dir ? ['--dir', paths.dir] : [])];
    const notes = await withProgress(at.progress, 'checking the new release', () => run(machine, argv));
    for (const line of notes.split('\n').filter(Boolean)) at.progress(line);
    return release;
  } finally {
    remove(work);
  }
}

async function unpack(file: string, directory: string): Promise<void> {
  const { extract } = await import('tar');
  try {
    await extract({ file: resolve(file), cwd: directory, strip: 1, strict: true, preserveOwner: false });
  } catch (cause) {
    throw notAPackage(`cannot unpack ${file}`, cause);
  }
}

function demandBaton(source: string, given: string): void {
  if (manifestOf(source).name !== 'baton' || !existsSync(join(source, 'dist/src/bin/baton.js')))
    throw notAPackage(`${given} is not a built package of baton`);
  if (isOlderRelease(manifestOf(source).version ?? ''))
    throw notAPackage(`${given} is older than the preceding release, so it cannot work with this one`);
}

/**
 * Uses those that the package has; then those of the current release, if it names the same; and otherwise the
 * registry.
 */
async function dependenciesOf(at: Surroundings, source: string, work: string): Promise<DependencyPlan> {
  const current = realpathSync(at.paths.current);
  const within = (root: string): Resolver =>
    resolver((directory) => directory === root || directory.startsWith(`${root}/`));
  const [wanted, present] = [source, current]
    .map(manifestOf)
    .map((one) => [one.dependencies, one.optionalDependencies]);
  const own = source === work ? within(work) : resolver();
  const reusing: Resolver = (name, from) =>
    from.startsWith(`${current}/`)
      ? within(current)(name, from)
      : (own(name, from) ?? within(current)(name, current));
  const found = planDependencies(source, isDeepStrictEqual(wanted, present) ? reusing : own);
  if (typeof found !== 'string') return found;
  if (source !== work) copyOwnFiles(source, work);
  await installWithNpm(at, work);
  const installed = planDependencies(work, within(work));
  if (typeof installed !== 'string') return installed;
  throw new BatonError('not-found', `npm has not installed the dependency ${installed}`);
}

/**
 * Gives a staged release its only dependencies: esbuild's program and koffi's addon. {@link dependenciesOf}
 * may leave them out, because the package of each platform is optional.
 */
export async function bringInBinaries(at: Surroundings, release: string): Promise<void> {
  for (const prefix of ['@esbuild/', '@koromix/koffi-'])
    await bringIn(at, release, `${prefix}${process.platform}-${process.arch}`);
}

async function bringIn(at: Surroundings, release: string, name: string): Promise<void> {
  const place = join('node_modules', name);
  const version = manifestOf(release).optionalDependencies?.[name];
  const isIn = (root: string): boolean => manifestOf(join(root, place)).version === version;
  if (version === undefined || isIn(release)) return;
  const downloads = join(release, 'downloads');
  const source = isIn(at.paths.current) ? at.paths.current : downloads;
  try {
    if (source === downloads) {
      mkdirSync(downloads);
      writeFileSync(join(downloads, 'package.json'), jsonText({ dependencies: { [name]: version } }));
      await installWithNpm(at, downloads);
    }
    remove(join(release, place));
    copyDependencies(new Map([[place, join(source, place)]]), release);
  } finally {
    remove(downloads);
  }
}

async function installWithNpm({ machine, progress }: Surroundings, directory: string): Promise<void> {
  // npm would ask the registry about the development tools, although it omits them.
  const { devDependencies: _tools, ...manifest } = manifestOf(directory) as Record<string, unknown>;
  writeFileSync(join(directory, 'package.json'), jsonText(manifest));
  const flags = ['--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund', '--no-package-lock'];
  const env = { PATH: `${machine.env['PATH'] ?? ''}:${dirname(process.execPath)}` };
  await withProgress(progress, 'the dependencies have changed; installing them with npm', () =>
    run(machine, ['npm', 'install', '--prefix', directory, ...flags], { env }),
  );
}
