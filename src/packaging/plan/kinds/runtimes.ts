/**
 * Has the rows of the table of project kinds (table.ts) for projects of Deno and Bun that have neither a
 * Procfile's web process nor a start script. Without these rows, their modules would be bundled for Node.
 */
import { basename, join, relative } from 'node:path';
import { codeIn } from '../../common/named-files.ts';
import { codeOf, invalidPath } from '../../../sources/source.ts';
import { shellWord } from '../../../lib/text.ts';
import { denoConfigFile, denoTasks, type DenoTask } from '../../recognize/node/deno-config.ts';
import { bunFile, denoEntry } from '../../common/commands/runtime-words.ts';
import { callsIn, mayNeedBash } from '../../common/commands/shell-line.ts';
import { declaredLine } from '../../recognize/declared.ts';
import type { Finding, Row } from './kind.ts';
import { scriptRecipe } from './node.ts';
import type { Project } from '../../recognize/project.ts';
import { declaresHandler, serverModuleOf } from '../../recognize/application/servers.ts';
import { reachedCalls } from '../../recognize/scripts/calls.ts';

type Found = Finding & { readonly line: string };

const START = 'deno task start';
const USES_DENO = /\bDeno\.[a-zA-Z]|\bfrom ['"](?:jsr|npm):/;
/** Matches Deno's tests, and the functions that Supabase runs on its own Deno. */
const NOT_SERVED = /_test\.\w+$|^supabase\//;

/** The row for a start task. It refuses a project for Deno without one. */
export const denoProject: Row<Found> = {
  kinds: ['node'],
  async detect(project) {
    const config = denoConfigFile(project.directory);
    if (config === undefined || isDeclaredOtherwise(project)) return undefined;
    if (denoTasks(project.directory).has('start')) return startTask(project, config);
    const entry = await serverModuleOf(project);
    if (entry === undefined || !isForDeno(project)) return undefined;
    // No command is guessed, because it would have to grant permissions.
    throw invalidPath(
      `${project.shown}: a project for Deno, but ${basename(config)} has no start task`,
      `add the task "start": ${JSON.stringify(suggestedTask(project, entry))}, or run it on Node with --kind module`,
    );
  },
  plan: (project, { line }) => scriptRecipe(project, line),
};

/**
 * The row for a start task that runs a module of the project. That is a server of its own, so it outranks a
 * framework or a site generator in package.json.
 */
export const denoServer: Row<Found> = {
  ...denoProject,
  detect(project) {
    const config = denoConfigFile(project.directory);
    if (config === undefined || !denoTasks(project.directory).has('start') || isDeclaredOtherwise(project))
      return undefined;
    const isOwn = reachedCalls(project, START).some(({ words }) => denoEntry(words)?.isRemote === false);
    return isOwn ? startTask(project, config) : undefined;
  },
};

/**
 * The row for a script `dev` that runs the entry with Bun, such as `bun run --hot src/index.ts`. The
 * templates of Elysia and Hono have no other script. It does not declare how production starts, so a function
 * that is deployed on Node stays there.
 */
export const bunEntry: Row<Found> = {
  kinds: ['node'],
  async detect(project) {
    const { deployed } = project.request;
    if (deployed !== undefined && deployed.runsBun !== true) return undefined;
    const files = reachedCalls(project, project.script('dev') ?? '').flatMap(({ words, directory }) => {
      const file = bunFile(words);
      return file === undefined ? [] : join(project.directory, directory, file);
    });
    const entry =
      files.length === 0 || isDeclaredOtherwise(project) ? undefined : await serverModuleOf(project);
    if (entry === undefined || !files.includes(entry)) return undefined;
    const file = relative(project.directory, entry);
    return { kind: 'node', reason: `the script dev runs ${file} with Bun`, line: `bun ${shellWord(file)}` };
  },
  plan: (project, { line }) => scriptRecipe(project, line),
};

/** Whether a command, the keys of a handler or a Python application decide how the project starts. */
function isDeclaredOtherwise(project: Project): boolean {
  if (declaresHandler(project) || declaredLine(project) !== undefined) return true;
  return (project.python.entry?.type ?? 'script') !== 'script';
}

function startTask({ directory }: Project, config: string): Found {
  const line = plainCommand(denoTasks(directory).get('start')) ?? START;
  return { kind: 'node', reason: `${basename(config)} has a start task`, isDeclared: true, line };
}

/**
 * Returns the command of a task that only starts a module. Run by itself, it saves each sandbox a process.
 */
function plainCommand(task: DenoTask | undefined): string | undefined {
  if (task === undefined || task.dependencies.length > 0 || mayNeedBash(task.command)) return undefined;
  return denoEntry(callsIn(task.command)[0]?.words ?? []) === undefined ? undefined : task.command;
}

/**
 * Whether a project with Deno's configuration is meant to run on Deno. A package or a deployed function may
 * have that file only for `deno fmt`, for JSR or for Supabase's functions, so its own code must show it.
 */
function isForDeno(project: Project): boolean {
  const { directory, request } = project;
  if (request.deployed === undefined && !project.has('package.json')) return true;
  return codeIn(directory)
    .filter((file) => !NOT_SERVED.test(relative(directory, file)))
    .map(codeOf)
    .some((code) => USES_DENO.test(code) && !/\btypeof Deno\b|globalThis\.Deno\b/.test(code));
}

/**
 * Returns the task `dev` without its watcher, which has the project's own permissions, or else a usual task.
 */
function suggestedTask({ directory }: Project, entry: string): string {
  const dev = plainCommand(denoTasks(directory).get('dev'));
  if (dev !== undefined) return dev.replaceAll(/ --(?:watch|hmr|unstable-hmr)\S*/g, '');
  const verb = /^export default\b/m.test(codeOf(entry)) ? 'serve' : 'run';
  return `deno ${verb} -A ${shellWord(relative(directory, entry))}`;
}
