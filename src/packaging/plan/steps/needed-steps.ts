/**
 * Decides whether a project runs as it is, or needs an installation of packages and a build first. The code
 * for each kind of project (table.ts) calls this with the modules or the command that start the project.
 * Unless the user has demanded or forbidden a build, a project whose packages and build output are usable
 * gets no steps, and any other gets those of node-steps.ts or python/steps.ts.
 */
import { realpathSync } from 'node:fs';
import { extname, join, resolve } from 'node:path';
import { build, type BuildFailure } from 'esbuild';
import { wranglerVariables } from '../../request.ts';
import { isOnPath } from '../../../os/machine.ts';
import type { Project } from '../../recognize/project.ts';
import { findModule, manifestOf } from '../../../sources/manifest.ts';
import { isRunnable } from '../../recognize/application/programs.ts';
import { lacksImportedPackage, packagesMismatch } from './node/node-installed.ts';
import {
  declaredDependencies,
  hasNodePackages,
  hasPlugAndPlay,
} from '../../recognize/node/installed-packages.ts';
import { nodeSteps } from './node/node-steps.ts';
import { denoSteps, isDenoInstallation, needsDeno, withDenoDownloads } from './deno-steps.ts';
import { pythonSteps, pythonToolSteps } from './python/steps.ts';
import { hasOutput, isStaleOnlyForVariables, missedVariable, staleOutput } from './stale-output.ts';
import {
  commandStep,
  hasSteps,
  installsPythonPackages,
  joinedSteps,
  NO_STEPS,
  withReason,
  type Steps,
} from './step.ts';
import { callsIn, type Call } from '../../common/commands/shell-line.ts';
import { withoutUtilities } from '../../recognize/declared.ts';
import { workspaceOf } from '../../../sources/project-root.ts';
import { headOf } from '../../../sources/source.ts';
import { shellWord } from '../../../lib/text.ts';
import { statOf } from '../../../sources/paths.ts';
import { RUNS_NODE, RUNS_PYTHON } from '../../common/commands/languages.ts';
import { NODE_MANAGERS } from '../../recognize/scripts/names.ts';
import { expandedCalls } from '../../recognize/scripts/calls.ts';
import { commandWords } from '../../recognize/scripts/words.ts';
import { SERVER_OUTPUTS } from '../../common/output-directories.ts';

const SCRIPT_BYTES = 8_192;

/**
 * Returns the steps of a Node project, and none if it runs as it is: its output is up to date, and it has its
 * pinned packages for the workers, or imports none. A demanded or forbidden build overrides this.
 * @param entries the modules that are started, if they are known
 */
export async function stepsIfUnprepared(project: Project, ...entries: readonly string[]): Promise<Steps> {
  if (!project.mayBuild || !project.has('package.json')) return NO_STEPS;
  if (project.isBuildAsked) return nodeSteps(project);
  const reason = (await outdatedOutput(project, entries)) ?? (await packagesMismatch(project));
  if (reason !== undefined) return withReason(reason, await nodeSteps(project));
  if (hasNodePackages(project) && !lacksImportedPackage(project.directory)) return NO_STEPS;
  if (entries.length === 0) return nodeSteps(project);
  // Packages are missing. They are installed only if the started modules may import one.
  const found = await Promise.all(entries.map(missingImports));
  const imports = found.flatMap(({ names }) => names);
  const mayLoadAny = found.some(({ isOpen }) => isOpen) && declaredDependencies(project.directory).length > 0;
  return imports.length === 0 && !mayLoadAny ? NO_STEPS : nodeSteps(project, { imports });
}

/**
 * Returns the reason for a new build, or undefined if none is needed or the request has `keepsOutput`. One
 * reason is that the output of the last build is stale. The other is that the build may read one of the
 * function's environment variables, without which the present output was built.
 */
async function outdatedOutput(project: Project, entries: readonly string[]): Promise<string | undefined> {
  const { directory, request } = project;
  const variables = async (): Promise<readonly string[]> => [
    ...Object.keys((await project.portableSurroundings()).variables),
    ...Object.keys(wranglerVariables(request.wranglerEnv)),
    ...(request.withheldVariables ?? []),
  ];
  const stale = staleOutput(directory, entries);
  const reason = stale ?? (await missedVariable(directory, entries, variables));
  if (reason === undefined || request.keepsOutput === true) return undefined;
  // The callback `onStaleOutput` gets the reason only if the directory has output that the user has built,
  // and that the new build would replace.
  if (stale !== undefined)
    request.onStaleOutput?.(stale, isStaleOnlyForVariables(directory, entries, envFilesOf(project)));
  else if (hasOutput(directory, entries)) request.onStaleOutput?.(reason);
  return reason;
}

/** Returns the files of variables that the deployment names. Its other files of settings are YAML or JSON. */
function envFilesOf({ request: { settingFiles = [], otherEnvFiles = [] } }: Project): string[] {
  return [...settingFiles.filter((file) => !/\.(?:ya?ml|json)$/.test(file)), ...otherEnvFiles]
    .filter((file) => statOf(file)?.isFile() === true)
    .map((file) => realpathSync(file));
}

/**
 * Returns the steps of a Node project that a shell command line starts. Beyond the reasons of
 * `stepsIfUnprepared`, a project with a build script needs a build if the line names a module or a build's
 * output that does not exist. `needsLinkedPrograms` gives one more reason.
 */
export async function stepsForLine(project: Project, line: string): Promise<Steps> {
  if (needsDeno(project, line)) return denoSteps(project, line);
  const calls = withoutUtilities(callsIn(line));
  // Only a single command is examined, because an earlier command may create the files of a later one.
  const only = calls.length === 1 ? calls[0] : undefined;
  const name = only && moduleOf(only);
  const entry = name === undefined ? undefined : findModule(join(project.directory, name));
  const output =
    name ?? SERVER_OUTPUTS.find((at) => only?.words.slice(1).some((word) => join(word).split('/')[0] === at));
  const isMissing =
    output !== undefined && entry === undefined && (name !== undefined || !project.has(output));
  const isUnbuilt = isMissing && project.script('build') !== undefined;
  return project.mayBuild && (isUnbuilt || lacksTool(project, line) || needsLinkedPrograms(project, line))
    ? nodeSteps(project)
    : stepsIfUnprepared(project, ...(entry === undefined ? modulesRunBy(project, line) : [entry]));
}

/** Whether the line starts a development dependency that is not installed, as after `npm ci --omit=dev`. */
export function lacksTool({ directory }: Project, line = ''): boolean {
  const program = callsIn(line)[0]?.words[0] ?? '';
  return Object.hasOwn(manifestOf(directory).devDependencies ?? {}, program) && !isRunnable(directory, line);
}

/**
 * Whether the line runs a package's program under Yarn's Plug'n'Play. That has no node_modules/.bin, in which
 * a worker would find the program, so a build must install it.
 */
function needsLinkedPrograms(project: Project, line: string): boolean {
  const { directory } = project;
  if (!hasPlugAndPlay(workspaceOf(directory) ?? directory)) return false;
  return withoutUtilities(expandedCalls(project, line)).some(
    ({ words: [program = ''] }) =>
      !NODE_MANAGERS.has(program) &&
      !isRunnable(directory, shellWord(program)) &&
      (project.packages.has(program) || !isOnPath(program)),
  );
}

/** Returns the FILE of `node FILE`. */
function moduleOf({ words: [program, ...args], directory }: Call): string | undefined {
  const file = args.find((word) => !word.startsWith('--')) ?? '-';
  return program !== 'node' || file.startsWith('-') || file.includes('$') ? undefined : join(directory, file);
}

/**
 * Returns the modules that a line runs. The list is empty unless each command is `node` with a module that
 * exists, and package.json has neither `dependencies` nor a script that builds or installs.
 */
function modulesRunBy(project: Project, line: string): readonly string[] {
  const { directory } = project;
  const { dependencies = {}, scripts = {} } = manifestOf(directory);
  if (
    Object.keys(dependencies).length > 0 ||
    Object.keys(scripts).some((name) => /build$|install$/.test(name))
  )
    return [];
  const modules = withoutUtilities(callsIn(line)).map((call) => {
    const name = moduleOf(call);
    return name === undefined ? undefined : findModule(join(directory, name));
  });
  return modules.every((module) => module !== undefined) ? modules : [];
}

/**
 * Returns the steps for a command in any language. One that runs a compiled program, such as ./serve, needs
 * no packages unless a build is asked for.
 */
export async function stepsForCommand(project: Project, line: string): Promise<Steps> {
  if (RUNS_NODE.test(line) || needsDeno(project, line)) return stepsForLine(project, line);
  const [first] = withoutUtilities(callsIn(line));
  if (!project.isBuildAsked && first !== undefined && needsNoPackages(project, first)) return NO_STEPS;
  const python = await pythonSteps(project, { line });
  if (hasSteps(python)) return python;
  // No Python packages need installing, so the remaining question is whether the command needs Node packages.
  const isOfPython = project.has('requirements.txt') || project.has('pyproject.toml');
  const startsNode = first !== undefined && RUNS_NODE.test(scriptOf(project, first));
  const needsNothing = isOfPython || (isRunnable(project.directory, line) && !startsNode);
  const isInstalled = project.has('node_modules') && !isOfPython;
  return needsNothing && !isInstalled && !project.isBuildAsked ? NO_STEPS : stepsForLine(project, line);
}

/**
 * Whether a call seems to run a compiled program: it names a path that is no .sh or .py file, and no script
 * with `#!`.
 */
function needsNoPackages(project: Project, call: Call): boolean {
  const [program = ''] = call.words;
  return (
    program.includes('/') && !['.sh', '.py'].includes(extname(program)) && scriptOf(project, call) === ''
  );
}

/** Returns the beginning of the project's script that the call runs. It is empty for any other program. */
function scriptOf(project: Project, { words: [program = ''], directory }: Call): string {
  const file = join(project.directory, directory, program);
  const head = statOf(file)?.isFile() === true ? headOf(file, SCRIPT_BYTES) : '';
  return head.startsWith('#!') ? head : '';
}

/**
 * Returns the steps with the user's own build command in place of the usual build. The packages of each
 * language that the command may need are installed first.
 * @param own the steps that the project has without this command
 * @param isOpen true if the kind of the project implies no language, so that both Node and Python packages
 * are installed
 */
export async function stepsForBuildCommand(
  project: Project,
  own: Steps,
  line: string,
  isOpen: boolean,
): Promise<Steps> {
  const hasPython = own.install.some(installsPythonPackages);
  const hasNode = own.install.some(({ action }) => action === 'command');
  const hasDeno = own.build.some(isDenoInstallation);
  const needsNode = !hasNode && !hasDeno && project.has('package.json') && (isOpen || RUNS_NODE.test(line));
  const needsPython = !hasPython && (isOpen || RUNS_PYTHON.test(line));
  const node = needsNode ? await nodeSteps(project, { isStatic: true }) : NO_STEPS;
  const python = needsPython ? await pythonToolSteps(project) : NO_STEPS;
  // The command may name a package outside the project's directory, as in `cd ../frontend`. Such a package is
  // copied for the build too.
  const outside = [...commandWords(project.directory, [line])]
    .filter((word) => word.startsWith('../') && project.has(join(word, 'package.json')))
    .map((word) => resolve(project.directory, word));
  return {
    ...joinedSteps([own, node, python, { ...NO_STEPS, outside }]),
    build: withDenoDownloads(own, commandStep(['sh', '-c', line])),
  };
}

/**
 * Returns the imports of a module that the bundler does not find. `isOpen` is true if the module also
 * computes the name of one.
 */
async function missingImports(entry: string): Promise<{ names: readonly string[]; isOpen: boolean }> {
  const options = {
    bundle: true,
    write: false,
    platform: 'node',
    format: 'esm',
    logLevel: 'silent',
    logOverride: { 'unsupported-require-call': 'warning', 'unsupported-dynamic-import': 'warning' },
  } as const;
  const { errors = [], warnings = [] } = await build({ entryPoints: [entry], ...options }).catch(
    (error: unknown) => error as Partial<BuildFailure>,
  );
  const names = errors.flatMap(({ text }) => /^Could not resolve "(.+)"$/.exec(text)?.[1] ?? []);
  return { names, isOpen: warnings.some(({ id }) => id in options.logOverride) };
}
