/** Rewrites the release command and the processes for workers, which have npm, but no other package manager and no compiler. */
import { delimiter, join } from 'node:path';
import { shellWord, statOf } from '../files/source.ts';
import type { Project } from '../kinds/project.ts';
import { ancestorsOf } from '../files/left-out.ts';
import { withoutPythonManager } from '../programs/start-command.ts';
import { pythonEnvironment } from '../python/python.ts';
import { taskLabel, type Commands } from './commands.ts';
import { withGoPrograms } from './go-programs.ts';
import { callsIn, programsIn, rewritten } from '../programs/shell-line.ts';
import { NODE_MANAGERS } from '../kinds/declared.ts';

const NAMES_MANAGER = /\b(?:yarn|pnpm|bun)\b/;
const VERBS = new Set(['run', 'exec', 'dlx', 'x']);
/** Commands of the managers themselves. */
const OWN_COMMANDS = new Set(['install', 'add', 'workspace', 'workspaces', 'recursive']);
const BUILD_TOOLS = new Set([
  'yarn',
  'pnpm',
  'uv',
  'poetry',
  'pipenv',
  'pdm',
  'hatch',
  'go',
  'cargo',
  'mvn',
  'gradle',
]);

interface ManagerCall {
  readonly manager: string;
  /** Empty: it is omitted. */
  readonly verb: string;
  /** Of a script or a program. */
  readonly name: string;
  /** The number of words before the arguments. */
  readonly count: number;
}

/** @param hasEnvironment the artifact has the project's Python packages */
export function runnableCommands(project: Project, hasEnvironment: boolean): Commands {
  const entries = Object.entries(project.tasks.commands).map(([name, written]) => {
    const line = withGoPrograms(project, withoutNodeManager(project, written)).line;
    return [name, hasEnvironment ? withoutPythonManager(line) : line] as const;
  });
  return Object.fromEntries(entries);
}

function managerCall([manager = '', first = '-', second = '-']: readonly string[]): ManagerCall | undefined {
  const call = VERBS.has(first)
    ? { verb: first, name: second, count: 3 }
    : { verb: '', name: first, count: 2 };
  return NODE_MANAGERS.has(manager) && !call.name.startsWith('-') ? { manager, ...call } : undefined;
}

/** @param callers the scripts that have led to this line */
export function withoutNodeManager(project: Project, line: string, callers: readonly string[] = []): string {
  const staysHere = callsIn(line).every(({ directory }) => directory === '.');
  return rewritten(line, (words, written) => {
    const call = managerCall(words);
    if (call === undefined) return undefined;
    const { manager, verb, name } = call;
    const isScript =
      (verb === '' || verb === 'run') && (project.script(name) !== undefined || name === 'start');
    if (!isScript) {
      if (manager === 'npm' || manager === 'bun' || OWN_COMMANDS.has(name)) return undefined;
      return { count: call.count, text: `${verb === 'dlx' ? 'npx --yes ' : ''}${name}` };
    }
    const count = call.count + (words[call.count] === '--' ? 1 : 0);
    const args = written.slice(count);
    const scripts = ['pre', '', 'post']
      .flatMap((hook) => {
        const script = project.script(hook + name);
        return script === undefined ? [] : [hook === '' ? [script, ...args].join(' ') : script];
      })
      .join(' && ');
    if (!NAMES_MANAGER.test(withScripts(project, scripts)) || callers.includes(name) || !staysHere)
      return manager === 'npm'
        ? undefined
        : { count, text: `npm run ${name}${args.length === 0 ? '' : ' --'}` };
    // npm could not run this script, so its text takes its place.
    const text = withoutNodeManager(project, scripts, [...callers, name]);
    return { count: words.length, text: written.join(' ') === line ? text : `sh -c ${shellWord(text)}` };
  });
}

/** The line, followed by the scripts of package.json that it runs, at any depth. */
export function withScripts(project: Project, line: string): string {
  const texts = new Set([line]);
  for (const text of texts)
    for (const { name } of callsIn(text).flatMap(({ words }) => managerCall(words) ?? []))
      for (const hook of ['pre', '', 'post']) texts.add(project.script(hook + name) ?? line);
  return [...texts].join(' && ');
}

/** @param built the directory that is packaged */
export function missingProgramWarnings(built: Project, commands: Commands): readonly string[] {
  const { directory } = built;
  const places = [
    ...ancestorsOf(directory).map((at) => join(at, 'node_modules/.bin')),
    join(directory, pythonEnvironment(directory) ?? '.venv', 'bin'),
    join(directory, 'bin'),
    // The workers may have the programs of this machine.
    ...(process.env['PATH'] ?? '').split(delimiter),
  ];
  const problemOf = (program: string): string | undefined => {
    if (BUILD_TOOLS.has(program))
      return `runs ${program}, which workers usually lack; name the program that ${program} would start`;
    if (program === 'python' || program.includes('/') || program.includes('$')) return undefined;
    if (places.some((at) => statOf(join(at, program)) !== undefined)) return undefined;
    return `runs ${program}, which the project does not install; add its package to the dependencies`;
  };
  return Object.entries(commands).flatMap(([name, line]) => {
    const [problem] = programsIn(line).flatMap(({ words: [program = ''] }) => problemOf(program) ?? []);
    return problem === undefined ? [] : [`warning: ${taskLabel(name)} ${problem}`];
  });
}
