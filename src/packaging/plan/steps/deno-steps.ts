/**
 * Plans the build of a project that runs on Deno. Deno downloads its imports when a module first runs, which
 * in a sandbox would be every cold start. So the build fills a cache in the project's directory, and the
 * function starts with that (programs/deno-files.ts).
 */
import { join } from 'node:path';
import { OWN_PLATFORM } from '../../../os/machine.ts';
import { declaredLine } from '../../recognize/declared.ts';
import type { Project } from '../../recognize/project.ts';
import { runtimesIn } from '../../recognize/runtime-calls.ts';
import { statOf } from '../../../sources/paths.ts';
import {
  DENO_CACHE,
  DENO_FILES,
  denoConfigFile,
  denoTasks,
  denoWorkspaceOf,
} from '../../recognize/node/deno-config.ts';
import { denoEntry } from '../../common/commands/runtime-words.ts';
import { nodeSteps } from './node/node-steps.ts';
import { NODE_LOCKS } from './node/package-manager.ts';
import { commandStep, joinedSteps, NO_STEPS, type Step, type Steps } from './step.ts';
import { reachedCalls } from '../../recognize/scripts/calls.ts';

const ENV = { NO_COLOR: '1' };
const denoStep = (...args: readonly string[]): Step => commandStep(['deno', ...args], { env: ENV });

/** Whether baton builds for Deno. A project with the package `deno` is installed like any other. */
export function needsDeno(project: Project, line: string): boolean {
  return project.mayBuild && !project.packages.has('deno') && runtimesIn(project, line).includes('Deno');
}

/** Returns all steps for a line that runs Deno. */
export async function denoSteps(project: Project, line: string): Promise<Steps> {
  const { directory } = project;
  const { root = directory, members = [] } = denoWorkspaceOf(directory) ?? {};
  const isOwn = installsWithDeno(project, root);
  const hasBuild = denoTasks(directory).has('build') || (isOwn && project.script('build') !== undefined);
  const hasList =
    project.has('package.json') || [directory, root].some((at) => denoConfigFile(at) !== undefined);
  const { platform } = (await project.surroundings()).workers;
  const [system = '', processor = ''] = platform.replace('amd64', 'x64').split('/');
  const installs = isOwn && hasList;
  const own: Steps = {
    root,
    // Deno keeps its own record of what is installed, so all its commands run at each build.
    install: [],
    inputs: [root, directory, ...members].flatMap((at) => DENO_FILES.map((name) => join(at, name))),
    build: [
      ...(installs ? [denoStep('install')] : []),
      ...(hasBuild ? [denoStep('task', 'build')] : []),
      ...denoImportSteps(project, line).build,
      // The build's tools need this machine's native packages, so those of the workers come last.
      ...(installs && platform !== OWN_PLATFORM
        ? [denoStep('install', '--os', system, '--arch', processor)]
        : []),
    ],
    caches: [DENO_CACHE],
  };
  return isOwn ? own : joinedSteps([await nodeSteps(project), own]);
}

/** Returns the steps that download the imports of the modules which a line runs with Deno. */
export function denoImportSteps(project: Project, line: string): Steps {
  if (!needsDeno(project, line)) return NO_STEPS;
  const mayBeBuilt = denoTasks(project.directory).has('build') || project.script('build') !== undefined;
  const steps = reachedCalls(project, line).flatMap(({ words, directory }) => {
    const entry = denoEntry(words);
    if (entry === undefined) return [];
    const module = entry.isRemote ? entry.module : join(directory, entry.module);
    // An earlier command of the line may write the module.
    if (!entry.isRemote && !mayBeBuilt && !project.has(module)) return [];
    return denoStep('cache', ...(directory === '.' ? entry.options : []), module);
  });
  return { ...NO_STEPS, build: [...new Map(steps.map((step) => [step.shown, step])).values()] };
}

export function isDenoInstallation({ shown }: Step): boolean {
  return shown === 'deno install';
}

/** Returns a build command of the user's between the downloads of Deno, which are build steps too. */
export function withDenoDownloads({ build }: Steps, command: Step): readonly Step[] {
  const later = build.filter(({ shown }) => /^deno (?:cache|install) /.test(shown));
  return [...build.filter(isDenoInstallation), command, ...later];
}

/**
 * Whether Deno installs the project's packages. Those of a package.json are left to another package manager
 * if that has a lock file, if the project has no file of Deno's, or if its server does not run on Deno.
 */
function installsWithDeno(project: Project, root: string): boolean {
  if (!project.has('package.json')) return true;
  const isThere = (name: string): boolean =>
    [project.directory, root].some((at) => statOf(join(at, name)) !== undefined);
  const given = project.request.command.join(' ');
  const web = given === '' ? declaredLine(project) : given;
  return (
    ['deno.json', 'deno.jsonc', 'deno.lock'].some(isThere) &&
    (isThere('deno.lock') || !NODE_LOCKS.some(isThere)) &&
    (web === undefined
      ? denoTasks(project.directory).has('start')
      : runtimesIn(project, web).includes('Deno'))
  );
}
