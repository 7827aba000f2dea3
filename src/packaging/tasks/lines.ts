/** Rewrites the release command and the processes for workers, which have npm, but no other package manager and no compiler. */
import { delimiter, join } from 'node:path';
import { statOf } from '../files/source.ts';
import type { Project } from '../kinds/project.ts';
import { ancestorsOf } from '../files/left-out.ts';
import { COMMAND_START, programsOf, withoutPythonManager } from '../programs/start-command.ts';
import { pythonEnvironment } from '../python/python.ts';
import { taskLabel, type Commands } from './commands.ts';
import { withGoPrograms } from './go-programs.ts';

const NODE_MANAGER = new RegExp(
  String.raw`${COMMAND_START}(npm|yarn|pnpm|bun)(?: +(run|exec|dlx|x))? +(\w[\w:.@/-]*|@\S+)([^;&|]*)`,
  'g',
);
const NAMES_MANAGER = /\b(?:yarn|pnpm|bun)\b/;
/** Commands of the managers themselves. */
const OWN_COMMAND = /^(?:install|add|workspaces?|recursive)$/;
const BUILD_TOOL = /^(?:yarn|pnpm|uv|poetry|pipenv|pdm|hatch|go|cargo|mvn|gradle)$/;
const SHELL_WORD =
  /^(?:\.|cd|exec|exit|export|set|source|trap|ulimit|umask|unset|wait|if|then|else|elif|fi|for|while|until|do|done|case|esac)$/;

/** @param hasEnvironment the artifact has the project's Python packages */
export function runnableCommands(project: Project, hasEnvironment: boolean): Commands {
  const entries = Object.entries(project.tasks.commands).map(([name, written]) => {
    const line = withGoPrograms(project, withoutNodeManager(project, written)).line;
    return [name, hasEnvironment ? withoutPythonManager(line) : line] as const;
  });
  return Object.fromEntries(entries);
}

/** @param callers the scripts that have led to this line */
function withoutNodeManager(project: Project, line: string, callers: readonly string[] = []): string {
  const replace = (written: string, manager: string, verb = '', name = '', rest = ''): string => {
    const isScript = (verb === '' || verb === 'run') && project.script(name) !== undefined;
    if (!isScript) {
      if (manager === 'npm' || manager === 'bun' || OWN_COMMAND.test(name)) return written;
      return `${verb === 'dlx' ? 'npx --yes ' : ''}${name}${rest}`;
    }
    const args = rest.replace(/^ +--(?= |$)/, '');
    const scripts = ['pre', '', 'post'].flatMap((hook) => {
      const script = project.script(hook + name);
      return script === undefined ? [] : [hook === '' ? script + args : script];
    });
    if (!NAMES_MANAGER.test(withScripts(project, scripts.join(' '))) || callers.includes(name))
      return manager === 'npm'
        ? written
        : `npm run ${name}${/^\s*(?:$|\d*[<>])/.test(args) ? '' : ' --'}${args}`;
    // npm could not run this script, so its text takes its place.
    const text = withoutNodeManager(project, scripts.join(' && '), [...callers, name]);
    return written === line ? text : `eval '${text.replaceAll("'", String.raw`'\''`)}' `;
  };
  return line.replaceAll(NODE_MANAGER, replace);
}

/** The line, followed by the scripts of package.json that it runs, at any depth. */
export function withScripts(project: Project, line: string): string {
  const texts = new Set([line]);
  for (const text of texts)
    for (const [, , , name = ''] of text.matchAll(NODE_MANAGER))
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
    if (BUILD_TOOL.test(program))
      return `runs ${program}, which workers usually lack; name the program that ${program} would start`;
    if (SHELL_WORD.test(program) || /^(?:eval|python)$|\//.test(program)) return undefined;
    if (places.some((at) => statOf(join(at, program)) !== undefined)) return undefined;
    return `runs ${program}, which the project does not install; add its package to the dependencies`;
  };
  return Object.entries(commands).flatMap(([name, line]) => {
    const unquoted = line.replaceAll(/'[^']*'|"[^"]*"/g, 'text');
    const [problem] = programsOf(unquoted).flatMap((program) => problemOf(program) ?? []);
    return problem === undefined ? [] : [`warning: ${taskLabel(name)} ${problem}`];
  });
}
