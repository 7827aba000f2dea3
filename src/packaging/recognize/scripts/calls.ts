/**
 * Follows a parsed command into the scripts that it runs. A call is one program with its arguments
 * (shell-line.ts). The functions differ in their result, and in what they follow:
 *
 *   function          result                    follows
 *   `expandedCalls`   the calls, in order       package managers, script runners and launchers, but no hooks
 *   `reachedCalls`    the calls, in any order   also hooks, workspaces, Deno's tasks and shell scripts
 *   `withScripts`     the texts of the scripts  package managers and hooks
 *   `reachedScripts`  the names of the scripts  any operand of a package manager or script runner, and hooks
 */
import { join, matchesGlob, relative } from 'node:path';
import { commandText, shellWord } from '../../../lib/text.ts';
import { manifestOf } from '../../../sources/manifest.ts';
import { statOf } from '../../../sources/paths.ts';
import { membersOf, workspaceOf } from '../../../sources/project-root.ts';
import { headTextOf } from '../../../sources/source.ts';
import { SHELL_SCRIPT } from '../../common/commands/languages.ts';
import { bunFile, denoEntry, replacesNode } from '../../common/commands/runtime-words.ts';
import {
  callsIn,
  callsWithin,
  programIndex,
  type Call,
  type Wrappers,
} from '../../common/commands/shell-line.ts';
import { denoTasks } from '../node/deno-config.ts';
import type { Project } from '../project.ts';
import { managerCall, NODE_MANAGERS, SCRIPT_RUNNERS, scriptsMatching, withHooks } from './names.ts';

/** The programs that run their arguments as a command, each with its options that take a value. */
const LAUNCHERS: Wrappers = new Map([
  ['npx', ['-p', '--package']],
  ['bunx', []],
  ['cross-env', []],
  ['dotenv', ['-e', '-c', '-v']],
  ['env-cmd', ['-f', '-e']],
  ['dumb-init', []],
  ['tini', []],
]);
/** Matches the tools of frameworks that serve their own build in production. */
const SERVES_ITSELF = /^(?:next|nuxt|nuxi)(?: |$)/;
const SCRIPT_BYTES = 65_536;
const DIRECTORY_FLAGS = ['--cwd', '--prefix', '--dir', '-C'];
const MEMBER_FLAGS = ['--filter', '-F', '--workspace', '-w', 'workspace'];
const ALL_MEMBERS = new Set(['--workspaces', '--recursive', '-r']);
/** Captures the command that the first line of an executable script finds on the PATH. */
const INTERPRETER = /^#! *\S*\/env +(?:-S +)?(.*)/;

/** A line for the shell, and the directory in which it runs, as a path from the project's. */
type Line = readonly [text: string, directory: string];

/**
 * Returns the calls of a line. A call that runs a script of package.json is replaced by the calls of that
 * script.
 */
export function expandedCalls(project: Project, line: string): readonly Call[] {
  return callsIn(line).flatMap((call) => expanded(project, call, []));
}

/**
 * Expands one call.
 * @param callers the lines that have led to this call, by which a cycle is found
 */
function expanded(project: Project, call: Call, callers: readonly string[]): readonly Call[] {
  const lines = linesRunBy(project, call);
  if (lines.length === 0 || lines.some((line) => callers.includes(line))) return [call];
  const isParallel = call.isParallel || (lines.length > 1 && !isSequence(call));
  return lines.flatMap((line) =>
    callsWithin({ ...call, isParallel }, line).flatMap((inner) =>
      expanded(project, inner, [...callers, line]),
    ),
  );
}

function isSequence({ words }: Call): boolean {
  return !['run-p', 'concurrently', '-p', '--parallel'].some((word) => words.includes(word));
}

/**
 * Returns the lines that a launcher, a script runner or a package manager runs. The list is empty for any
 * other call.
 */
function linesRunBy(project: Project, { words, directory }: Call): readonly string[] {
  const from = (at: number): readonly string[] => [words.slice(at).map(shellWord).join(' ')];
  // A framework's server is not replaced if the project runs it on Bun.
  if (replacesNode(words) && words.some((word) => SERVES_ITSELF.test(project.script(word) ?? word)))
    return [];
  const launched = programIndex(words, LAUNCHERS);
  if (launched > 0) return from(launched);
  const [program = '', ...operands] = words.filter((word) => !word.startsWith('-'));
  if (SCRIPT_RUNNERS.has(program))
    return operands.flatMap((operand) => {
      const scripts = scriptsMatching(project, operand).flatMap((name) => project.script(name) ?? []);
      // Other single words are the values of options.
      return scripts.length === 0 && (operand.includes(' ') || project.has(operand)) ? [operand] : scripts;
    });
  const isElsewhere =
    directory !== '.' ||
    words.some((word) => /^(?:-[wCF]$|--(?:workspace|prefix|filter|cwd|dir))/.test(word));
  if (!NODE_MANAGERS.has(program) || isElsewhere) return [];
  const [verb = '', next = ''] = operands;
  if (['exec', 'dlx', 'x'].includes(verb)) return from(words.indexOf(next));
  const name = verb === 'run' || verb === 'run-script' ? next : verb;
  const script = project.script(name);
  if (script !== undefined) return [script];
  return program === 'npm' || name === '' || bunFile(words) !== undefined ? [] : from(words.indexOf(name));
}

/** Returns the calls of a line, with those of the scripts and tasks that it runs, at any depth. */
export function reachedCalls(project: Project, line: string): readonly Call[] {
  const lines = new Map<string, Line>([['', [line, '.']]]);
  const calls: Call[] = [];
  for (const [text, directory] of lines.values()) {
    // `expandedCalls` also knows launchers such as npx and concurrently.
    const found = [...callsIn(text, directory), ...(directory === '.' ? expandedCalls(project, text) : [])];
    calls.push(...found);
    const inner = found.flatMap((call) => [...scriptLines(project, call), ...fileLines(project, call)]);
    for (const one of inner) lines.set(one.join('\0'), one);
  }
  return calls;
}

/** Returns the scripts of package.json, with their hooks, and the tasks of Deno that a call runs. */
function scriptLines(project: Project, { words, directory }: Call): readonly Line[] {
  const [program = '', ...args] = words.flatMap((word) => /^(--[\w-]+)=(.*)/s.exec(word)?.slice(1) ?? word);
  const isDeno = program === 'deno' && denoEntry(words) === undefined && /^(?:task|run)$/.test(args[0] ?? '');
  if (!isDeno && !NODE_MANAGERS.has(program) && !(program === 'node' && args.includes('--run'))) return [];
  const valuesOf = (flags: readonly string[]): readonly string[] =>
    args.filter((_, i) => flags.includes(args[i - 1] ?? ''));
  const values = valuesOf([...DIRECTORY_FLAGS, ...MEMBER_FLAGS]);
  const name = args.find(
    (word) => !/^-|^(?:run|run-script|task|workspace)$/.test(word) && !values.includes(word),
  );
  if (name === undefined) return [];
  const from = join(project.directory, directory, ...valuesOf(DIRECTORY_FLAGS));
  const filters = args.some((word) => ALL_MEMBERS.has(word)) ? ['*'] : valuesOf(MEMBER_FLAGS);
  return (filters.length === 0 ? [from] : membersMatching(from, filters)).flatMap((at) => {
    const { scripts = {} } = manifestOf(at);
    const tasks = [...(isDeno ? denoTasks(at) : [])].filter(([one]) => matchesGlob(one, name));
    const texts =
      tasks.length > 0
        ? tasks.flatMap(([, task]) => [task.command, ...task.dependencies.map((one) => `deno task '${one}'`)])
        : withHooks(name).map((one): unknown => scripts[one]);
    const place = relative(project.directory, at) || '.';
    return texts.filter((text) => typeof text === 'string').map((text): Line => [text, place]);
  });
}

/** Returns the members of the workspace whose name or path matches a filter. */
function membersMatching(from: string, filters: readonly string[]): readonly string[] {
  return membersOf(workspaceOf(from) ?? from).filter((at) => {
    const name = manifestOf(at).name ?? '';
    const names = [name, name.replace(/^@.*\//, ''), relative(from, at)];
    return filters.some((filter) => names.some((one) => matchesGlob(one, join(filter, '.'))));
  });
}

/**
 * Returns the text of the project's shell script that a call runs, or the command of a script's `#!` line.
 */
function fileLines(
  project: Project,
  { words: [program = '', first = ''], directory }: Call,
): readonly Line[] {
  const isByShell = /^(?:sh|bash|dash|\.|source)$/.test(program);
  const name = isByShell ? first : program;
  const file = join(project.directory, directory, name);
  const isOwn = isByShell || (name.includes('/') && !name.includes('node_modules/'));
  // A script that changes its directory and calls itself would otherwise have no end.
  if (!isOwn || directory.startsWith('..') || statOf(file)?.isFile() !== true) return [];
  const text = headTextOf(file, SCRIPT_BYTES);
  const command = INTERPRETER.exec(text)?.[1];
  if (isByShell || SHELL_SCRIPT.test(text)) return [[text, directory]];
  return command === undefined ? [] : [[`${command} ${commandText([name])}`, directory]];
}

/**
 * Returns the line, followed by the scripts of package.json that it runs, at any depth. The text is for
 * searching, and not for running.
 */
export function withScripts(project: Project, line: string): string {
  const texts = new Set([line]);
  for (const text of texts)
    for (const { name } of callsIn(text).flatMap(({ words }) => managerCall(words) ?? []))
      for (const one of withHooks(name)) texts.add(project.script(one) ?? line);
  return [...texts].join(' && ');
}

/**
 * Returns the names of the scripts that these lines and scripts run, at any depth.
 * @param names the scripts that are known to run, which are part of the result
 */
export function reachedScripts(
  project: Project,
  lines: readonly string[],
  names: readonly string[],
): ReadonlySet<string> {
  const reached = new Set([...names, ...lines.flatMap((line) => scriptsNamedIn(project, line))]);
  for (const name of reached)
    for (const next of scriptsNamedIn(project, project.script(name) ?? '')) reached.add(next);
  return reached;
}

function scriptsNamedIn(project: Project, line: string): readonly string[] {
  const operands = callsIn(line).flatMap(({ words }) => {
    const runner = words.findIndex((word) => NODE_MANAGERS.has(word) || SCRIPT_RUNNERS.has(word));
    return runner < 0 ? [] : words.slice(runner + 1).flatMap((word) => word.split(' '));
  });
  return operands
    .filter((word) => !word.startsWith('*'))
    .flatMap((word) => scriptsMatching(project, word))
    .flatMap(withHooks);
}
