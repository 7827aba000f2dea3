/**
 * Has the rows of the table of project kinds (table.ts) for Node projects without a framework that builds
 * them. A row's `detect` recognizes a directory, and its `plan` returns the steps that build it, and how the
 * result starts.
 *
 * Such a project is a handler, which is a module that exports a function for baton to call, or a server that
 * listens by itself, or it has a start script. A directory's first module is the file that package.json or a
 * usual name, such as index.js, makes its entry (servers.ts). After a build, the script `start:prod` is
 * preferred to `start`.
 */
import { realpathSync } from 'node:fs';
import { dirname, extname, join, relative } from 'node:path';
import { lacksTool, stepsForLine, stepsIfUnprepared } from '../steps/needed-steps.ts';
import { findPackage, hasNodePackages } from '../../recognize/node/installed-packages.ts';
import { nodeSteps } from '../steps/node/node-steps.ts';
import { hasSteps, NO_STEPS, type Steps } from '../steps/step.ts';
import { keysText } from '../../../lib/wording.ts';
import { ownFiles } from '../../../sources/own-files.ts';
import { workspaceOf } from '../../../sources/project-root.ts';
import { shellWord } from '../../../lib/text.ts';
import { moduleHandler } from '../../recognize/application/lambda-handler.ts';
import { runtimesIn } from '../../recognize/runtime-calls.ts';
import { findModule, manifestOf } from '../../../sources/manifest.ts';
import { LISTEN_ON_PORT } from '../../common/commands/listen-on-port.ts';
import { selfListening } from '../../recognize/application/listening-module.ts';
import { ModuleSyntax } from '../../recognize/node/module-syntax.ts';
import { fileCommand } from '../commands/start-command.ts';
import { isModuleFile, isRunnable } from '../../recognize/application/programs.ts';
import { procfileRecipe } from './commands.ts';
import { declaredServers, plainModuleOf } from '../../recognize/declared.ts';
import type { Finding, Recipe, Row } from './kind.ts';
import type { Project } from '../../recognize/project.ts';
import {
  declaresHandler,
  firstModuleOf,
  hasPage,
  mayListen,
  serverModuleOf,
} from '../../recognize/application/servers.ts';
import { procfileLine } from '../../recognize/procfile.ts';

const PREVIEW_SERVERS = ['browser-sync', 'live-server', 'lite-server'];

interface FoundFile extends Finding {
  /** The file's path from the project's directory. */
  readonly file: string;
}

/**
 * The row for a directory with a first module. The module is only a guess at how the project starts, so a
 * declared command outranks it: the start script is taken here, and a Procfile is left to later rows.
 */
export const firstModule: Row<FoundFile> = {
  kinds: ['module', 'node', 'lambda', 'program'],
  async detect(project) {
    const first = await firstModuleOf(project);
    const found = first === undefined ? undefined : await findingOfModule(project, first);
    if (first === undefined || found === undefined) return undefined;
    // `--kind node` passes over a Procfile.
    const web = project.request.kind === 'node' ? undefined : procfileLine(project.directory);
    const line = web ?? startLineOf(project);
    if (line === undefined || !(await outranksModule(project, line, first))) return found;
    return web === undefined ? { ...scriptFinding(line), file: found.file } : undefined;
  },
  async plan(project, { kind, file, line }) {
    if (line !== undefined) return scriptRecipe(project, line);
    if (kind === 'program')
      return {
        name: 'program',
        steps: NO_STEPS,
        output: { type: 'command', command: fileCommand(file) },
        start: file,
      };
    const steps = await stepsIfUnprepared(project, join(project.directory, file));
    // If a server needs a build, the project's compiler knows the right options, and its command knows where
    // the result is. So the command is used even if it did not outrank the module.
    if (kind === 'node' && steps.build.length > 0) {
      const web = procfileLine(project.directory);
      if (web !== undefined) return procfileRecipe(project, web);
      const script = startLineOf(project);
      if (script !== undefined) return scriptRecipe(project, script);
    }
    return moduleRecipe(file, steps);
  },
};

/**
 * Returns the kind that a first module suggests. Later rows decide about a JavaScript server whose packages
 * are not above the directory, and about a module that exports no handler beside a command.
 */
async function findingOfModule(project: Project, first: string): Promise<FoundFile | undefined> {
  const file = relative(project.directory, first);
  if (!isModuleFile(first)) return { kind: 'program', reason: `package.json names ${file}`, file };
  const reason = `${file} is the first module`;
  if (project.request.kind === 'module') return { kind: 'module', reason, file };
  if ((await selfListening(first)) !== undefined)
    return /\.[cm]?js$/.test(first) && hasOwnPackages(project) ? undefined : { kind: 'node', reason, file };
  const isLoadedByOthers = hasCommand(project) && (await ModuleSyntax.of(first))?.mayExportHandler === false;
  if (isLoadedByOthers) return undefined;
  return { kind: (await moduleHandler(first)) === undefined ? 'module' : 'lambda', reason, file };
}

/** Whether the project's command is run instead of its first module. */
async function outranksModule(project: Project, line: string, first: string): Promise<boolean> {
  const { deployed, kind } = project.request;
  if (declaresHandler(project) || !project.allows('node')) return false;
  // The line may only run a tool or an emulator, such as `baton dev`.
  if (declaredServers(project, line).length === 0) return false;
  const module = plainModuleOf(line);
  if (module === undefined || kind !== undefined) return true;
  // Such a line would only make a deployed bundle larger, and slower to start.
  if (deployed?.isBundle === true && project.script('build') === undefined) return false;
  // Node would load a handler and exit.
  if (findModule(join(project.directory, module)) !== first) return true;
  const isHandler =
    (await ModuleSyntax.of(first))?.takesRequests === true || (await moduleHandler(first)) !== undefined;
  return !isHandler || mayListen(project);
}

function scriptFinding(line: string): Finding & { readonly line: string } {
  return { kind: 'node', reason: 'package.json has a start script', isDeclared: true, line };
}

/** The row for a package.json with a start script. */
export const startScript: Row<Finding & { readonly line: string }> = {
  kinds: ['node'],
  detect(project) {
    const line = startLineOf(project);
    return line === undefined ? undefined : scriptFinding(line);
  },
  plan: (project, { line }) => scriptRecipe(project, line),
};

/** The row for a module that listens on a port by itself. */
export const listeningServer: Row<FoundFile & { readonly readsPort: boolean }> = {
  kinds: ['node'],
  async detect(project) {
    const server = await serverModuleOf(project);
    const listening = server === undefined ? undefined : await selfListening(server);
    if (server === undefined || listening === undefined) return undefined;
    const file = relative(project.directory, server);
    return { kind: 'node', reason: `${file} listens on a port`, file, readsPort: listening.readsPort };
  },
  async plan(project, { file, readsPort }) {
    const steps = await stepsIfUnprepared(project, join(project.directory, file));
    // A TypeScript server that needs an installation is bundled, which also compiles it.
    if (hasSteps(steps) && extname(file).includes('t')) return moduleRecipe(file, steps);
    const command = ['node', ...(readsPort ? [] : LISTEN_ON_PORT), file];
    return { name: 'Node application', steps, output: { type: 'command', command }, start: `node ${file}` };
  },
};

/** The row for a module with a usual name that no earlier row has taken. It is packaged as a handler. */
export const serverModule: Row<FoundFile> = {
  kinds: ['module', 'lambda'],
  async detect(project) {
    const server = await serverModuleOf(project);
    if (server === undefined) return undefined;
    const file = relative(project.directory, server);
    const isLambda = project.request.kind !== 'module' && (await moduleHandler(server)) !== undefined;
    return { kind: isLambda ? 'lambda' : 'module', reason: `${file} is the first module`, file };
  },
  plan: async (project, { file }) =>
    moduleRecipe(file, await stepsIfUnprepared(project, join(project.directory, file))),
};

/** The row for a package whose first module or page is the output of its build. */
export const unbuiltPackage: Row = {
  kinds: ['module', 'node', 'lambda', 'site'],
  detect: (project) =>
    project.mayBuild && project.script('build') !== undefined
      ? { kind: undefined, reason: 'package.json has a build script' }
      : undefined,
  async plan(project) {
    const steps = await nodeSteps(project);
    const notes = [...(steps.notes ?? []), workspaceHint(project) ?? []].flat();
    return {
      name: 'Node package',
      steps: { ...steps, notes },
      output: { type: 'built-package' },
      start: 'detected after the build',
    };
  },
};

/**
 * Returns a hint that lists the members with start scripts, if the project is the root of a workspace that
 * has such members.
 */
export function workspaceHint({ directory, shown }: Project): string | undefined {
  const members = ownFiles(directory)
    .directories.filter((at) => workspaceOf(at) === directory && manifestOf(at).scripts?.['start'])
    .map((at) => shellWord(join(shown, relative(directory, at))))
    .sort();
  if (members.length === 0) return undefined;
  return `this is the root of a workspace, so give the directory of one application: ${keysText(members)}`;
}

function moduleRecipe(file: string, steps: Steps): Recipe {
  return {
    name: 'module',
    steps,
    output: { type: 'module', file },
    files: `${file}, bundled with its imports`,
    start: 'the handler or server in it',
  };
}

export async function scriptRecipe(project: Project, line: string): Promise<Recipe> {
  const steps = await stepsForLine(project, line);
  // `start:prod` is preferred, because NestJS's start script compiles the project again.
  const production = steps.build.length > 0 ? project.script('start:prod') : undefined;
  const start = production ?? line;
  const uses = [production === undefined ? 'script start' : 'script start:prod'];
  const notes = [...(steps.notes ?? []), ...previewNotes(project)];
  return {
    name: `${runtimesIn(project, start)[0] ?? 'Node'} application`,
    steps: { ...steps, notes },
    output: { type: 'start-script', line: start },
    start,
    uses,
  };
}

/**
 * Returns a note if the start script may be that of a site's template, which often only watches its sources
 * and serves a preview.
 */
function previewNotes(project: Project): readonly string[] {
  const server = PREVIEW_SERVERS.find((name) => project.packages.has(name));
  if (server === undefined || !hasPage(project)) return [];
  return [`if the script only starts a preview with ${server}, add --kind site`];
}

function hasCommand(project: Project): boolean {
  return startLineOf(project) !== undefined || project.has('Procfile');
}

/**
 * Returns the start script. The result is undefined if its program is neither there nor about to be
 * installed, as in a build without development tools.
 */
export function startLineOf(project: Project): string | undefined {
  const line = project.script('start');
  const willInstall =
    project.isBuildAsked || (project.mayBuild && (!hasNodePackages(project) || lacksTool(project, line)));
  return line !== undefined && (willInstall || isRunnable(project.directory, line)) ? line : undefined;
}

/**
 * Whether the nearest node_modules, if there is one, is the directory's own. Packages that lie above, as in a
 * workspace, do not come along with the directory, but only in a bundle.
 */
function hasOwnPackages({ directory }: Project): boolean {
  const nearest = findPackage('.', directory);
  return nearest === undefined || dirname(nearest) === realpathSync(directory);
}
