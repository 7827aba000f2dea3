/**
 * Runs the steps that install a project's packages and build it.
 *
 * The steps run on this machine, in a work copy: a copy of the sources in the build cache (mirror.ts,
 * cache.ts), so that a build writes nothing into the project. The copy stays for the next build, which reuses
 * its installation if that is still valid (installation.ts).
 *
 * An installation is the set of packages that the install steps have put into the copy. The surroundings are
 * the facts about the deployment, such as the workers' platform and the function's environment variables.
 */
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, delimiter, dirname, join, relative, resolve } from 'node:path';
import semver from 'semver';
import { bootId } from '../../os/boot.ts';
import { manifestOf } from '../../sources/manifest.ts';
import type { Project } from '../recognize/project.ts';
import { wranglerVariables, type OnWork, type Surroundings } from '../request.ts';
import { ancestorsOf, contains, statOf } from '../../sources/paths.ts';
import { codeIn, NamedFiles } from '../common/named-files.ts';
import { explainWithheld, masked, passedSecrets } from './build-secrets.ts';
import { trimCache } from '../common/cache/cache-space.ts';
import { cacheDirectory, CacheEntry, digestOf } from '../common/cache/cache.ts';
import { emptyToolCaches, emptyWheelCaches, ignoresCaches } from '../common/cache/cache-use.ts';
import { isCompilerVariable } from './python/compiled-wheels.ts';
import { keepingOutput } from './earlier-output.ts';
import { install, installInPlace } from './installation.ts';
import { Mirror } from './mirror.ts';
import { unlinkVolumes } from './project-volumes.ts';
import { withOwnPackages } from './python/for-steps.ts';
import { installOwnPackage } from './python/own-package.ts';
import { runCommand } from '../common/commands/run-command.ts';
import { runStep } from './run-step.ts';
import type { Step, Steps, Tool } from '../plan/steps/step.ts';
import { hasIndexPage } from '../plan/steps/earlier-site.ts';
import { succeeds, type Copy, type WorkCopy } from '../common/commands/work-copy.ts';
import { withTool } from '../fetch/tools.ts';
import { environmentOf } from '../fetch/tool-shell.ts';

const PROGRESS_CHARS = 100;
/** A number that is part of each installation's digest. Raising it makes all projects install again. */
const INSTALLATION_FORMAT = 3;
/**
 * Matches patches and pnpm's hook file, which are inputs of an installation wherever they are among the work
 * copy's sources, even in hidden or unpackaged directories.
 */
const PATCH = /\.(?:patch|diff)$|(?:^|\/)\.pnpmfile\.[cm]js$/;

export interface BuildOptions {
  readonly onLine: (line: string) => void;
  readonly onWork: OnWork;
  /**
   * Whether the function runs in the work copy, as under `baton dev`. The files that it writes then stay, and
   * unchanged sources are not built again.
   */
  readonly isInPlace: boolean;
  /** Under `baton dev`, a name that selects another work copy than the usual one. */
  readonly copyName?: string | undefined;
  /** Returns a test of whether a file of the project is withheld from the build. */
  readonly withheldFrom: (copy: Copy) => (path: string) => Promise<boolean>;
}

/**
 * Builds a project, and returns the result of `use`.
 * @param use is called with the finished work copy, which no other build changes meanwhile
 */
export async function build<T>(
  project: Project,
  steps: Steps,
  options: BuildOptions,
  use: (copy: WorkCopy, sources: readonly string[]) => Promise<T>,
): Promise<T> {
  const found = await project.portableSurroundings();
  const variables = { ...found.variables, ...wranglerVariables(project.request.wranglerEnv) };
  const surroundings = { ...found, variables };
  const { platform } = surroundings.workers;
  const secrets = passedSecrets(project.request);
  // The secrets' values are part of the key of the work copy's directory in the cache. A value may stay in
  // the caches that tools write there, and could reach a later artifact. With this key, only builds that get
  // the same value share those caches, and their artifacts are searched for it.
  const variant = [
    options.isInPlace ? (options.copyName ?? 'dev') : platform,
    ...Object.entries(secrets).flat(),
  ].join('\0');
  const entry = new CacheEntry(project.directory, variant);
  const root = steps.root ?? project.directory;
  const paths = [root, ...pathsOutside(project.directory, root, steps.outside ?? [])];
  const base = ancestorsOf(root).find((at) => paths.every((path) => contains(at, path))) ?? root;
  const mirror = new Mirror(base, join(entry.path, 'copy', basename(base)));
  let work = '';
  const begin = (next: string): void => options.onWork((work = next.slice(0, PROGRESS_CHARS / 2)));
  const onLine = (line: string): void => options.onWork(work, line.trim().slice(0, PROGRESS_CHARS));
  const directory = mirror.placeOf(project.directory);
  const env = { ...environmentOf(surroundings, directory, entry.path), ...secrets };
  const downloads = join(entry.path, 'downloads');
  const mayCompile = entry.state.compiledWith !== undefined || Object.keys(env).some(isCompilerVariable);
  // Python's installers reuse compiled packages whatever the compiler's variables were, so a build that may
  // compile gives them empty caches (compiled-wheels.ts).
  const caches = ignoresCaches() ? emptyToolCaches(downloads) : mayCompile ? emptyWheelCaches(downloads) : {};
  const copy: WorkCopy = {
    directory,
    root: mirror.placeOf(root),
    scratch: join(entry.path, 'scratch'),
    notify: options.onLine,
    run: (command, { cwd = directory, env: own, programs, shown, hint, onOutput } = {}) =>
      runCommand(command, {
        cwd,
        env: { ...env, ...caches, ...own, PATH: [programs ?? [], env['PATH']].flat().join(delimiter) },
        shown,
        hint,
        onOutput,
        onLine,
        mask: (text) => masked(text, secrets),
      }),
  };
  begin('waiting for another build of this project');
  return entry.exclusively(async () => {
    begin('copying the sources');
    mkdirSync(copy.scratch, { recursive: true });
    unlinkVolumes(copy);
    const isPrivate = options.withheldFrom(mirror);
    // `baton dev` would build twice after each save, and an outdated page does no harm there.
    const doubtful = options.isInPlace ? [] : (steps.doubtful ?? []);
    const withheld = new Set([dirname(entry.path), ...(steps.withheld ?? []), ...doubtful]);
    await mirror.read(paths, async (path) => withheld.has(path) || isPrivate(path));
    const prepared = { entry, mirror, copy, steps, surroundings, env, begin };
    try {
      const isBuilt = doubtful.length > 0 && (await succeeds(bringUpToDate(prepared, options)));
      // A doubtful directory that the build has not written is no earlier site, so the build may need it.
      const inputs = doubtful.filter((at) => !hasIndexPage(mirror.placeOf(at)));
      for (const at of inputs)
        copy.notify(`building again with ${relative(project.directory, at)}/, which the build did not write`);
      await mirror.read(inputs, isPrivate);
      if (!isBuilt || inputs.length > 0) await bringUpToDate(prepared, options);
    } catch (error) {
      throw explainWithheld(error, surroundings.secrets, secrets);
    } finally {
      rmSync(downloads, { recursive: true, force: true });
      // By now, the tools and interpreters of this build are marked as used.
      trimCache(cacheDirectory());
    }
    begin('packaging');
    return use(copy, paths);
  });
}

interface Work {
  readonly entry: CacheEntry;
  readonly mirror: Mirror;
  readonly copy: WorkCopy;
  readonly steps: Steps;
  readonly surroundings: Surroundings;
  readonly env: NodeJS.ProcessEnv;
  readonly begin: (work: string) => void;
}

/**
 * Copies the sources, installs the packages unless the last installation is still valid, and runs the build
 * steps. Under `baton dev`, it does nothing if the last build is still current.
 */
async function bringUpToDate(
  { entry, mirror, copy, steps, surroundings, env, begin }: Work,
  { isInPlace, onLine }: BuildOptions,
): Promise<void> {
  const shown = (all: readonly Step[]): readonly string[] => all.map((step) => step.shown);
  const inputs = [...steps.inputs, ...mirror.sourcesLike(PATCH)].map((file) => [
    file,
    statOf(file)?.isFile() === true && readFileSync(file, 'base64'),
  ]);
  const releases = (surroundings.interpreters ?? []).map(({ release }) => release);
  const installed = digestOf([
    INSTALLATION_FORMAT,
    shown(steps.install),
    steps.manager,
    inputs,
    process.versions.modules,
    releases,
    copy.directory,
  ]);
  // The output of a build is not synced to the disk, so it counts only until a reboot.
  const built = digestOf([
    bootId(),
    installed,
    shown(steps.build),
    mirror.fingerprint,
    surroundings.variables,
  ]);
  if (isInPlace && entry.state.built === built) return;
  // The package manager's settings are among the sources, so the manager is prepared only after they were
  // copied. `equipped` is the work copy whose commands find the manager.
  let equipped: WorkCopy | undefined;
  const equip = async (): Promise<WorkCopy> => {
    if (steps.manager === undefined || isDownloaded(steps.manager, surroundings)) return copy;
    if (equipped === undefined) begin(`preparing ${steps.manager.program}`);
    return (equipped ??= await withTool(steps.manager, copy));
  };
  const run = async (step: Step): Promise<void> => {
    const withManager = await equip();
    const line = `running ${step.shown}`;
    onLine(line);
    begin(line);
    await runStep(step, withManager);
  };
  const ofFunction = digestOf(Object.entries(surroundings.variables).map(digestOf).sort());
  await (isInPlace ? installInPlace : install)({
    entry,
    mirror,
    copy,
    steps,
    installed,
    env,
    ofFunction,
    run,
  });
  const python = steps.install.find((step) => step.action === 'python-packages');
  if (python !== undefined)
    await installOwnPackage({
      step: python,
      copy,
      installed,
      sources: mirror.fingerprint + ofFunction,
      begin,
    });
  const runBuild = (): Promise<void> =>
    withOwnPackages(steps, copy, surroundings.fallbackPython, async () => {
      for (const step of steps.build) await run(step);
    });
  await (isInPlace ? keepingOutput(mirror, copy, runBuild) : runBuild());
  entry.state = { ...entry.state, built };
}

/** Whether the package manager is the Bun that the function runs with, which is on the PATH already. */
function isDownloaded({ program, own = '' }: Tool, { interpreters = [] }: Surroundings): boolean {
  const bun = interpreters.find(({ wish }) => wish.language === 'Bun');
  return program === 'bun' && bun !== undefined && semver.satisfies(bun.release, own);
}

/**
 * Returns the further paths to copy: `others`, files above the copied directory that the code imports or
 * names, and packages that `dependencies` or `devDependencies` name by a path that begins with `../`.
 */
function pathsOutside(directory: string, root: string, others: readonly string[]): readonly string[] {
  const named = new NamedFiles({ home: directory, isLoaded: true, isOutsideOnly: true });
  named.scan(codeIn(directory));
  const { dependencies, devDependencies } = manifestOf(directory);
  const linked = Object.values({ ...dependencies, ...devDependencies })
    .flatMap((version) => /^(?:file:|link:)?(\.\.\/.*)/.exec(version)?.[1] ?? [])
    .map((path) => resolve(directory, path));
  return [...named.paths, ...linked, ...others].filter(
    (path) => statOf(path) !== undefined && !contains(root, path) && !contains(path, root),
  );
}
