/**
 * Finds a directory's first module, and other signs that it has code for a server. The first module is the
 * entry that package.json or a usual name gives, unless that is a script for the browser. The detection of a
 * project's kind (table.ts) uses these signs, so that a project with pages or a site generator is not taken
 * for a static site if it also has a server.
 */
import { join, relative } from 'node:path';
import { hasNodePackages } from '../node/installed-packages.ts';
import { ownFiles } from '../../../sources/own-files.ts';
import { codeOf } from '../../../sources/source.ts';
import { statOf } from '../../../sources/paths.ts';
import { pagesDirectory } from './site-directory.ts';
import { listeningModule } from './listening-module.ts';
import { exportOf, mainOf, MODULE_EXTENSIONS } from '../../../sources/manifest.ts';
import { ModuleSyntax } from '../node/module-syntax.ts';
import { isRunnable, onlyProgram } from './programs.ts';
import type { Project } from '../project.ts';
import { declaredCalls, declaredLine, declaredServers, runsNode, toolOf } from '../declared.ts';

/** The usual names of a first module, in order of preference. */
const FIRST_MODULES = ['index', 'main', 'handler', 'src/index', 'src/main'];
/** The usual names of modules that mostly listen by themselves. */
const SERVERS = ['server', 'app', 'src/server', 'src/app'];
/** The file servers that read $PORT. */
const BUILD_SERVERS = new Set(['serve', 'http-server', 'sirv']);
const SOURCE = /\.(?:[cm]?[jt]sx?|py|go)$/;
/** Matches source code that may listen on a port. Gin is named because it reads PORT by itself. */
const MAY_LISTEN = /\bPORT\b|\.listen\(|\bListen(?:AndServe\w*)?\(|\bserve\w*\(|gin-gonic|\.Start\(":/;

/** Returns the file that package.json or a usual name makes the directory's entry. */
export function firstFileOf(project: Project): string | undefined {
  const { directory, manifest } = project;
  return mainOf(directory, manifest) ?? moduleNamed(project, FIRST_MODULES) ?? exportOf(directory, manifest);
}

/** Returns the directory's entry, unless that file is a script for the browser. */
export async function firstModuleOf(project: Project): Promise<string | undefined> {
  const first = firstFileOf(project);
  return first === undefined || (await isForBrowser(project, first)) ? undefined : first;
}

/** Returns the first module, or else a module with the name of a server. */
export async function serverModuleOf(project: Project): Promise<string | undefined> {
  const first = await firstModuleOf(project);
  if (first !== undefined) return first;
  const named = moduleNamed(project, SERVERS);
  return named === undefined || (await isForBrowser(project, named)) ? undefined : named;
}

/**
 * Returns the directory's entry, or else its module with the name of a server, if index.html loads that file.
 */
export function pageScriptOf(project: Project): string | undefined {
  const script = firstFileOf(project) ?? moduleNamed(project, SERVERS);
  return script !== undefined && pagesDirectory(project.directory, script) !== undefined ? script : undefined;
}

export function hasPage(project: Project): boolean {
  return (
    project.packages.has('html-webpack-plugin') ||
    ['.', 'src', 'public', 'dist'].some((at) => project.has(`${at}/index.html`))
  );
}

/** Whether a module of a usual name listens on a port. */
export function hasListeningModule(project: Project): boolean {
  const modules = [firstFileOf(project), moduleNamed(project, SERVERS)];
  return modules.some((file) => file !== undefined && listeningModule(file) !== undefined);
}

/** Whether any source file of the project has a sign of listening on a port. */
export function mayListen({ directory }: Project): boolean {
  return ownFiles(directory).files.some((file) => SOURCE.test(file) && MAY_LISTEN.test(codeOf(file)));
}

/** Whether the user's keys declare a handler, so that no command of the project starts it. */
export function declaresHandler({ request: { kind, formatKeys } }: Project): boolean {
  return kind === 'module' || kind === 'lambda' || (formatKeys?.assets ?? formatKeys?.lambda) !== undefined;
}

/** Whether the first module may export a handler, a function that baton calls for each request. */
export async function hasHandler(project: Project): Promise<boolean> {
  const first = await firstModuleOf(project);
  return first !== undefined && (await ModuleSyntax.of(first))?.mayExportHandler === true;
}

/** Whether the project is in Go, PHP or Ruby, so that a JavaScript bundler in it may only make its assets. */
export function hasOtherLanguage(project: Project): boolean {
  return (
    project.request.kind !== 'site' &&
    ['go.mod', 'composer.json', 'Gemfile'].some((name) => project.has(name))
  );
}

/**
 * Whether the project has any sign of a server. `--kind site` overrules every sign.
 * @param hasBuiltSite whether a static server in the start script has files to serve
 */
export async function hasServer(project: Project, hasBuiltSite = false): Promise<boolean> {
  if (project.request.kind === 'site') return false;
  const { directory } = project;
  const line = declaredLine(project) ?? '';
  const calls = declaredCalls(project);
  // A start script that serves a finished build counts as a server if it can run as it is, no build is asked
  // for, and the project has no entry.
  const servesBuild =
    hasBuiltSite &&
    calls.some(
      (call) => BUILD_SERVERS.has(toolOf(call)) || call.words.some((word) => word.includes('PORT')),
    ) &&
    !project.isBuildAsked &&
    hasNodePackages(project) &&
    isRunnable(directory, line) &&
    firstFileOf(project) === undefined;
  return (
    servesBuild ||
    calls.some(runsNode) ||
    declaredServers(project).length > 0 ||
    (project.python.entry?.type ?? 'script') !== 'script' ||
    onlyProgram(directory) !== undefined ||
    hasListeningModule(project) ||
    (await hasHandler(project))
  );
}

/**
 * Whether a module is a script for the browser. A default export does not rule that out, because a page's
 * entry may have one too, as in Svelte.
 */
async function isForBrowser(project: Project, file: string): Promise<boolean> {
  if (project.request.kind === 'module') return false;
  if (pagesDirectory(project.directory, file) !== undefined) return true;
  const isEntry = /^(?:src\/)?main\.[jt]sx?$/.test(relative(project.directory, file));
  if (!isEntry || !hasPage(project) || !hasBundler(project) || listeningModule(file) !== undefined)
    return false;
  return (await ModuleSyntax.of(file))?.takesRequests !== true;
}

function moduleNamed({ directory }: Project, names: readonly string[]): string | undefined {
  return names
    .flatMap((name) => MODULE_EXTENSIONS.map((extension) => join(directory, name + extension)))
    .find((file) => statOf(file)?.isFile() === true);
}

function hasBundler({ packages }: Project): boolean {
  return [...packages].some((name) =>
    /^(?:vite|parcel|webpack|rollup)$|^@(?:vue|angular|rspack|rsbuild)\//.test(name),
  );
}
