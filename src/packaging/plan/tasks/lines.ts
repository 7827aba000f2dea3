/**
 * Rewrites the command lines of a function's release command, which runs during a deployment, and of its
 * background processes. They run on workers, which have npm, but no other package manager and no compiler. A
 * call of pnpm, Yarn or Bun that has no plain equivalent stays, and reaches the worker's stand-in, a small
 * substitute for that manager (ADR 98). This file also warns of programs that a line would not find. The
 * hooks of a script in package.json are its `pre` and `post` scripts.
 */
import { delimiter, join } from 'node:path';
import { shellWord } from '../../../lib/text.ts';
import { ancestorsOf, statOf } from '../../../sources/paths.ts';
import type { Project } from '../../recognize/project.ts';
import { manifestOf } from '../../../sources/manifest.ts';
import { withoutPythonManager } from '../commands/start-command.ts';
import { pythonEnvironment } from '../../recognize/python/virtual-environment.ts';
import { taskLabel, type Commands } from '../../request.ts';
import { withGoPrograms } from './go-programs.ts';
import { callsIn, programsIn, rewritten } from '../../common/commands/shell-line.ts';
import { managerCall, NODE_MANAGERS, skipsHooks, withHooks } from '../../recognize/scripts/names.ts';
import { withScripts } from '../../recognize/scripts/calls.ts';

const NAMES_MANAGER = /\b(?:yarn|pnpm|bun)\b/;
/** The commands of the managers themselves, which are neither scripts nor programs. */
const OWN_COMMANDS = new Set(['install', 'add', 'workspace', 'workspaces', 'recursive']);
/** Matches a script that changes its shell, or would change the meaning of a list that is joined by `&&`. */
const NEEDS_OWN_SHELL = /\b(?:cd|export|exit)\b|;|\|\||(?<![&>])&(?![&>])/;
const BUILD_TOOLS = new Set(['uv', 'poetry', 'pipenv', 'pdm', 'hatch', 'go', 'cargo', 'mvn', 'gradle']);

/**
 * Returns the project's commands in the form that workers can run.
 * @param hasEnvironment whether the artifact has the project's Python packages
 */
export function runnableCommands(project: Project, hasEnvironment: boolean): Commands {
  const entries = Object.entries(project.tasks.commands).map(([name, written]) => {
    const line = withGoPrograms(project, withoutNodeManager(project, written)).line;
    return [name, hasEnvironment ? withoutPythonManager(line) : line] as const;
  });
  return Object.fromEntries(entries);
}

/**
 * Replaces the calls of package managers in a line, where possible: by the program, by the script's text, or
 * by `npm run`.
 * @param callers the scripts that have led to this line
 */
export function withoutNodeManager(project: Project, line: string, callers: readonly string[] = []): string {
  // These are the other directories that the line changes to, which may have scripts of their own.
  const others = callsIn(line).flatMap(({ directory }) => (directory === '.' ? [] : directory));
  return rewritten(line, (words, written) => {
    const call = managerCall(words);
    if (call === undefined) return undefined;
    const { manager, verb, name } = call;
    const mayBeScript = verb === '' || verb === 'run';
    // The call runs an installed program, and not a script, so the manager is dropped where that is safe.
    if (!mayBeScript || (project.script(name) === undefined && name !== 'start')) {
      const isElsewhere = others.some((at) => manifestOf(join(project.directory, at)).scripts?.[name]);
      if (manager === 'npm' || manager === 'bun' || OWN_COMMANDS.has(name) || (mayBeScript && isElsewhere))
        return undefined;
      return { count: call.count, text: `${verb === 'dlx' ? 'npx --yes ' : ''}${name}` };
    }
    const count = call.count + (words[call.count] === '--' ? 1 : 0);
    const args = written.slice(count);
    const scripts = withHooks(name).flatMap((one) => {
      const script = project.script(one);
      return script === undefined ? [] : [one === name ? [script, ...args].join(' ') : script];
    });
    if (scripts.length > 1 && skipsHooks(project, manager)) return undefined;
    if (!isInserted(project, scripts) || callers.includes(name) || others.length > 0)
      return manager === 'npm'
        ? undefined
        : { count, text: `npm run ${name}${args.length === 0 ? '' : ' --'}` };
    const text = withoutNodeManager(project, scripts.join(' && '), [...callers, name]);
    return { count: words.length, text: written.join(' ') === line ? text : `sh -c ${shellWord(text)}` };
  });
}

/**
 * Whether a call is replaced by the text of its script and hooks. That is done if the script calls Yarn, pnpm
 * or Bun in turn, to avoid a chain of managers. It is not done if the joined scripts would need shells of
 * their own, or if they read npm's variables.
 */
function isInserted(project: Project, scripts: readonly string[]): boolean {
  const text = scripts.join(' && ');
  const needsShells = scripts.length > 1 && NEEDS_OWN_SHELL.test(text);
  return NAMES_MANAGER.test(withScripts(project, text)) && !needsShells && !text.includes('npm_');
}

/**
 * Warns of each command that runs a program which the workers probably lack.
 * @param built the directory that is packaged
 */
export function missingProgramWarnings(built: Project, commands: Commands): readonly string[] {
  const { directory } = built;
  const places = [
    ...ancestorsOf(directory).map((at) => join(at, 'node_modules/.bin')),
    join(directory, pythonEnvironment(directory) ?? '.venv', 'bin'),
    join(directory, 'bin'),
    // The workers may have the programs of this machine.
    ...(process.env['PATH'] ?? '').split(delimiter),
  ];
  const problemOf = (words: readonly string[]): string | undefined => {
    const [program = ''] = words;
    if (NODE_MANAGERS.has(program) || program === 'bunx') return managerProblem(built, words);
    if (BUILD_TOOLS.has(program))
      return `runs ${program}, which workers usually lack; name the program that ${program} would start`;
    if (program === 'python' || program === 'deno' || program.includes('/') || program.includes('$'))
      return undefined;
    if (places.some((at) => statOf(join(at, program)) !== undefined)) return undefined;
    return `runs ${program}, which the project does not install; add its package to the dependencies`;
  };
  return Object.entries(commands).flatMap(([name, line]) => {
    const [problem] = programsIn(line).flatMap(({ words }) => problemOf(words) ?? []);
    return problem === undefined ? [] : [`warning: ${taskLabel(name)} ${problem}`];
  });
}

/**
 * Returns the problem of a package manager's call. The stand-ins of workers run only scripts and programs.
 */
function managerProblem(built: Project, words: readonly string[]): string | undefined {
  const { manager, name = '' } = managerCall(words) ?? {};
  if (manager === 'npm' || built.has(`node_modules/.bin/${manager}`)) return undefined;
  if (name === 'install' || name === 'add')
    return `runs ${manager} ${name}, which workers cannot do; remove it, since the deployment installs the packages`;
  return undefined;
}
