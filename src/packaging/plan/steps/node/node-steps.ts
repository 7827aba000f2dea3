/**
 * Plans the steps that install and build a Node project with its own package manager and lock file
 * (package-manager.ts). For a member of a workspace, they install at the workspace's root, and first build
 * the members that it depends on. The plan also lists the files on which the installation depends, so that it
 * can be reused (installation.ts).
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { OWN_PLATFORM } from '../../../../os/machine.ts';
import { manifestOf } from '../../../../sources/manifest.ts';
import type { Project } from '../../../recognize/project.ts';
import { contains } from '../../../../sources/paths.ts';
import { GitIgnore } from '../../../common/git-ignore.ts';
import { ownFiles } from '../../../../sources/own-files.ts';
import { membersOf, workspaceOf } from '../../../../sources/project-root.ts';
import { invalidPath } from '../../../../sources/source.ts';
import { commandStep, foreignPackagesStep, type Step, type Steps } from '../step.ts';
import { managerOf, NODE_LOCKS } from './package-manager.ts';
import { commandText } from '../../../../lib/text.ts';
import type { RunOptions } from '../../../common/commands/work-copy.ts';
import { LIFE_CYCLE } from '../../../recognize/scripts/names.ts';
import { USUAL_OUTPUTS } from '../../../common/output-directories.ts';

/**
 * The install scripts that may compile a project which has no build script. They then also run as its build,
 * because an installation is not repeated when only a source changes.
 */
const HOOKS = ['postinstall', 'prepare'];
/** Matches an install script that only runs one well-known tool, and so does not compile the project. */
const NO_BUILD =
  /^(?:npx )?(?:husky|simple-git-hooks|lefthook|only-allow|patch-package|prisma generate)\b[^&;]*$/;
/**
 * The scripts that baton cannot repeat alone, because whether and when an installation runs them depends on
 * the manager and its version.
 */
const IRREGULAR = ['preinstall', 'prepublish', 'preprepare', 'postprepare'];
const ADDON_SOURCE = /\.(?:[ch](?:pp|xx)?|cc|hh|inc|mm?|[sS]|gypi?)$/;
const SCRIPTS = ['build', 'heroku-postbuild', ...LIFE_CYCLE];
const CONFIGURATION = ['.npmrc', '.yarnrc', '.yarnrc.yml', 'pnpm-workspace.yaml', 'bunfig.toml'];
/**
 * Matches the files that an installation reads, at any depth. That includes schemas, because Prisma generates
 * its client then.
 */
const INPUT = /\/package\.json$|\.(?:patch|prisma|tgz)$/;
/** The variables of an installation. Builds need development dependencies, and nobody answers questions. */
const INSTALL_ENV = { NODE_ENV: 'development', CI: 'true', HUSKY: '0' };
const YARN_ENV = { YARN_NODE_LINKER: 'node-modules' };
/**
 * pnpm would take the results of install scripts from its store, whatever variables they have read. Version
 * 11 has the second prefix.
 */
const PNPM_ENV = { npm_config_side_effects_cache: 'false', pnpm_config_side_effects_cache: 'false' };

export interface NodeBuild extends Pick<RunOptions, 'env'> {
  /** The command for a project without a build script. */
  readonly usual?: string | undefined;
  /** The imports of the started module that are not installed, if they are known. */
  readonly imports?: readonly string[] | undefined;
  /** Whether the result is static files, so that the workers' Node does not matter. */
  readonly isStatic?: boolean;
}

/**
 * Returns the steps of a Node project.
 * @throws BatonError `invalid-argument` if the workers' Node is too old for the project
 */
export async function nodeSteps(project: Project, build: NodeBuild = {}): Promise<Steps> {
  const { directory } = project;
  const root = workspaceOf(directory) ?? directory;
  const { program, tool: manager, lock, locks, install: words, production } = await managerOf(root);
  const { workers } = await project.portableSurroundings();
  if (build.isStatic !== true) demandNode(project, workers.node);
  const files = ownFiles(root).files.filter((file) => INPUT.test(file));
  const members = root === directory ? [] : membersOf(root);
  const needed = root === directory ? [] : neededMembers(directory, root, members);
  const install = [program, ...words];
  if (program === 'npm') {
    const hasTasks = Object.keys(project.tasks.commands).length > 0;
    install.push(
      hasTasks || needsTools(directory, [root, ...needed], build) ? '--include=dev' : '--omit=dev',
    );
    if (needed.length > 0)
      install.push('--include-workspace-root', ...needed.map((at) => `--workspace=${relative(root, at)}`));
  }
  const hint =
    lock === undefined
      ? undefined
      : `fix the cause in its output below; if ${lock} is outdated, run ${program} install in the project`;
  const installStep = commandStep(install, {
    place: '.',
    env: { ...INSTALL_ENV, ...YARN_ENV, ...(program === 'pnpm' && PNPM_ENV) },
    hint,
    production,
  });
  const env = { NODE_ENV: 'production', ...YARN_ENV };
  const memberSteps = needed
    .filter((at) => at !== directory && manifestOf(at).scripts?.['build'])
    .map((at): Step => ({
      ...commandStep([program, 'run', 'build'], { place: relative(root, at), env }),
      shown: `${commandText([program, 'run', 'build'])}, in ${relative(directory, at)}`,
    }));
  const commands = buildCommands(project, program, build.usual);
  const own = commands.map((command) => commandStep(command, { env: { ...env, ...build.env } }));
  const { copied, hooked } = ownPackages(root, root === directory ? membersOf(root) : needed, program);
  const unusedLocks = NODE_LOCKS.filter((name) => name !== lock && existsSync(join(root, name)));
  const isForeign = workers.platform !== OWN_PLATFORM && build.isStatic !== true;
  return {
    root,
    manager,
    install: [installStep, ...(isForeign ? [foreignPackagesStep(workers.platform)] : [])],
    inputs: [
      ...[...locks, ...CONFIGURATION].map((name) => join(root, name)),
      join(directory, 'package.json'),
      ...files,
      ...copied,
    ],
    hooks: hooked.flatMap((at) => hookSteps(at, root, program)),
    hooked,
    build: [...memberSteps, ...own],
    withheld: [
      // The manifests of unneeded members are not copied, because without a lock file, the packages of all
      // members would be resolved.
      ...members
        .filter((at) => lock === undefined && !needed.includes(at))
        .map((at) => join(at, 'package.json')),
      ...[directory, ...needed].flatMap(earlierOutput),
    ],
    notes: [
      lock === undefined ? 'there is no lock file' : `${lock} selects ${manager?.packages[0] ?? program}`,
      ...unusedLocks.map((name) => `${name} is not used`),
    ],
  };
}

/** Returns the paths of the packages that a manifest names with `file:` or by a relative path. */
function localPackages(directory: string): readonly string[] {
  const { dependencies, devDependencies, optionalDependencies } = manifestOf(directory);
  return Object.values({ ...dependencies, ...devDependencies, ...optionalDependencies })
    .flatMap((version) => /^(?:file:|(?=\.\.?\/))(.+)/.exec(version)?.[1] ?? [])
    .map((path) => resolve(directory, path));
}

/**
 * Finds how an installation depends on the project's own packages. `copied` has the files that the
 * installation copies or compiles, so that a change of one requires a new installation. `hooked` has the
 * packages whose install scripts may read any source.
 */
function ownPackages(
  root: string,
  members: readonly string[],
  program: string,
): { readonly copied: readonly string[]; readonly hooked: readonly string[] } {
  const locals = [root, ...members].flatMap(localPackages);
  const isNpm = program === 'npm';
  // npm links local packages, and the other managers copy them.
  const read = [...(isNpm ? [] : locals), ...(readsSources(root, IRREGULAR) ? [root] : [])];
  const linked = [...new Set([...(isNpm ? locals : []), ...members, root])];
  // An installation compiles the addons of these packages without a script.
  const addons = linked.filter((at) => existsSync(join(at, 'binding.gyp')));
  return {
    copied: [
      ...read.flatMap((at) => ownFiles(at).files),
      ...addons.flatMap((at) => ownFiles(at).files.filter((file) => ADDON_SOURCE.test(file))),
      ...locals.flatMap((at) => [at, join(at, 'package.json')]),
    ],
    hooked: linked.filter((at) => readsSources(at, LIFE_CYCLE)),
  };
}

/** Whether a package has one of these scripts, with a command that may read the project's sources. */
function readsSources(directory: string, names: readonly string[]): boolean {
  const { scripts = {} } = manifestOf(directory);
  return names.some((name) => Boolean(scripts[name]) && !NO_BUILD.test(scripts[name] ?? ''));
}

/** Returns the steps that run a package's install scripts again, for a build that reuses the installation. */
function hookSteps(directory: string, root: string, program: string): readonly Step[] {
  const { scripts = {} } = manifestOf(directory);
  // Running the script `install` also runs those before and after it.
  const names = scripts['install'] ? ['install', 'prepare'] : LIFE_CYCLE;
  const options = { place: relative(root, directory), env: { ...INSTALL_ENV, ...YARN_ENV } };
  return names
    .filter((name) => Boolean(scripts[name]))
    .map((name) => commandStep([program, 'run', name], options));
}

/**
 * Returns the directories of `USUAL_OUTPUTS` that Git ignores and that seem to have output of the user's
 * earlier builds, which a fresh clone lacks. They are left out of the copy in which baton builds. Few builds
 * remove their output first, so that of a deleted source would stay.
 */
function earlierOutput(directory: string): readonly string[] {
  const { scripts = {} } = manifestOf(directory);
  const words = buildScripts(directory).flatMap((name) => scripts[name]?.split(/[^\w-]+/) ?? []);
  const git = new GitIgnore(directory);
  return USUAL_OUTPUTS.filter((name) => words.length > 0 && (name === 'dist' || words.includes(name)))
    .map((name) => join(directory, name))
    .filter((path) => git.ignores(path, true) && !hasTrackedFiles(path));
}

/**
 * Whether Git tracks a file in a directory. An ignored one may still have committed files, such as a
 * dist/index.html that is written by hand.
 */
function hasTrackedFiles(directory: string): boolean {
  // The repository's own configuration could name a monitor, which Git would run.
  const { status, stdout } = spawnSync('git', ['-c', 'core.fsmonitor=', 'ls-files'], { cwd: directory });
  return status === 0 && stdout.length > 0;
}

function buildCommands(
  project: Project,
  program: string,
  usual: string | undefined,
): readonly (readonly string[])[] {
  const names = buildScripts(project.directory);
  if (usual !== undefined && names.every((name) => HOOKS.includes(name))) return [['sh', '-c', usual]];
  return names.map((name) => [program, 'run', name]);
}

/** Returns the names of the scripts that build a package. */
export function buildScripts(directory: string): readonly string[] {
  const { scripts } = manifestOf(directory);
  const script = ['build', 'heroku-postbuild'].find((name) => scripts?.[name]);
  if (script !== undefined) return [script];
  return HOOKS.filter((name) => Boolean(scripts?.[name]) && !NO_BUILD.test(scripts?.[name] ?? ''));
}

/**
 * Returns this member of a workspace and those that it or the root depends on, each after its dependencies.
 */
function neededMembers(directory: string, root: string, members: readonly string[]): readonly string[] {
  const byName = new Map(members.map((at) => [manifestOf(at).name, at]));
  const seen = new Set<string>();
  const visit = (at: string | undefined): readonly string[] => {
    if (at === undefined || seen.has(at)) return [];
    seen.add(at);
    const { dependencies, devDependencies, optionalDependencies, peerDependencies } = manifestOf(at);
    const names = Object.keys({
      ...dependencies,
      ...devDependencies,
      ...optionalDependencies,
      ...peerDependencies,
    });
    return [...names.flatMap((name) => visit(byName.get(name))), at];
  };
  return [...visit(root).slice(0, -1), ...visit(directory)];
}

/**
 * Whether a script or the code may use a development dependency.
 * @param installed the packages whose scripts run
 */
function needsTools(directory: string, installed: readonly string[], { imports }: NodeBuild): boolean {
  const listed = Object.keys(manifestOf(directory).dependencies ?? {});
  return (
    installed.some((at) => SCRIPTS.some((name) => manifestOf(at).scripts?.[name])) ||
    imports?.every((path) => listed.some((name) => contains(name, path))) !== true
  );
}

/**
 * Refuses workers whose Node is older than `engines.node` allows. Only the lowest major version counts,
 * because projects that name an older Node run on a newer one.
 */
function demandNode({ shown, manifest }: Project, node: string): void {
  const range = manifest.engines?.node;
  if (typeof range !== 'string') return;
  const lowest = range.split('||').map((part) => Number(/^[\s>=^~v]*(\d+)/.exec(part)?.[1] ?? 0));
  if (Math.min(...lowest) <= Number.parseInt(node, 10)) return;
  throw invalidPath(
    `${shown}: package.json needs Node ${range}, and the workers have Node ${node}`,
    'run the workers with that Node, lower "engines.node", or write a Dockerfile and add --dockerfile; if it runs without its packages, add --no-build',
  );
}
