/**
 * Finds output of the user's own earlier build that is older than the sources, or lacks the function's
 * variables. Such a project is built again instead of being deployed as it is (needed-steps.ts,
 * own-build.ts). Age is judged by modification times, as make does.
 *
 * Output is dist, build, out, _site, .next, .output, a compiled Go, Java or Rust program, and generated code
 * that Git ignores or the build script names.
 */
import { basename, dirname, join, relative } from 'node:path';
import { GitIgnore } from '../../common/git-ignore.ts';
import { ancestorsOf, contains, statOf } from '../../../sources/paths.ts';
import { ownFiles } from '../../../sources/own-files.ts';
import { headOf, headTextOf } from '../../../sources/source.ts';
import { findModule, manifestOf } from '../../../sources/manifest.ts';
import { packageOf, withDependencies } from '../../recognize/node/installed-packages.ts';
import { mentionedIn } from '../../common/mentions.ts';
import { buildScripts } from './node/node-steps.ts';
import { USUAL_OUTPUTS } from '../../common/output-directories.ts';
import { DOTENV_FILE } from '../../common/env-names.ts';

/** The files that show the time of the last build, for frameworks that write to hidden directories. */
const HIDDEN_OUTPUTS = ['.next/BUILD_ID', '.output/server/index.mjs'];
const GENERATED = /\.(?:[cm]?js|css|html)$/;
/** Matches the files whose change is no reason for a build, such as documents, tests and logs. */
const NO_SOURCE =
  /^(?:\.|baton\.ya?ml$|Procfile$|Dockerfile$|README|CHANGELOG|LICENSE)|(?:^|\/)(?:tests?|__tests__|e2e|coverage)\/|\.(?:test|spec)\.\w+$|\.(?:log|db|sqlite3?|tsbuildinfo)$/;
/**
 * Matches the files that are also shipped with a finished build, and so do not show that there are sources.
 */
const BESIDE_OUTPUT = /^(?:[^/]*\.(?:json|lockb?|ya?ml)|server\.[cm]?js|(?:public|static)\/.*)$/;
/** Matches the hidden files that bundlers read, and that Git often ignores. */
const SETTINGS =
  /^\.(?:env(?:\.(?!example|sample|template|test|development).+)?|(?:babel|swc|postcss|browserslist|parcel)rc.*)$/;
/** Matches the variables that frameworks put into their output. */
const PUBLIC_VARIABLE = /^(?:VITE|REACT_APP|VUE_APP|GATSBY|NEXT_PUBLIC|EXPO_PUBLIC)_/;
/**
 * Matches the frameworks that use the prefix PUBLIC_. Without one, a name such as PUBLIC_KEY or PUBLIC_URL is
 * a server's own variable.
 */
const READS_BARE_PUBLIC = /^(?:astro$|react-scripts$|@sveltejs\/kit$|@rsbuild\/)|\bqwik\b/;
const TEXT = /\.(?:[cm]?[jt]sx?|html?|vue|svelte|astro|ejs|njk|sh)$/;
const CONFIGURATION = /\.config\.|\/(?:Makefile|gulpfile\.\w+|webpack\.[^/]+)$/;
const READ_BYTES = 65_536;

/**
 * Returns the reason for a build of a Node project, or undefined if no output is stale, or there are no
 * sources to build it from. The packages of the workspace that the project depends on count too.
 * @param entries the absolute paths of the modules that are started
 * @param withSettings whether hidden files such as .env count as sources
 */
export function staleOutput(
  directory: string,
  entries: readonly string[],
  withSettings = true,
): string | undefined {
  return staleAmong(directory, entries, (at, modules) => filesOf(at, modules, withSettings));
}

/**
 * Whether stale output would be up to date without the files of variables, and its build could read
 * variables. A pipeline often writes such a file after its build, which had variables of its own.
 * @param envFiles the absolute paths of the files of variables that the deployment names
 */
export function isStaleOnlyForVariables(
  directory: string,
  entries: readonly string[],
  envFiles: readonly string[],
): boolean {
  const isOfVariables = (file: string): boolean =>
    DOTENV_FILE.test(basename(file)) || envFiles.includes(file);
  const withoutVariables = (at: string, modules: readonly string[]): PackageFiles => {
    const files = filesOf(at, modules);
    // Creating a file also changes the time of its directory.
    const parents = new Set(files.sources.filter(isOfVariables).map(dirname));
    return { ...files, sources: files.sources.filter((path) => !isOfVariables(path) && !parents.has(path)) };
  };
  return readsVariables(directory) && staleAmong(directory, entries, withoutVariables) === undefined;
}

function staleAmong(
  directory: string,
  entries: readonly string[],
  filesIn: (at: string, entries: readonly string[]) => PackageFiles,
): string | undefined {
  const linked = [...withDependencies([directory])].filter(
    (path) => path !== directory && packageOf(path) === undefined,
  );
  const packages = [directory, ...linked];
  if (packages.every((at) => buildScripts(at).length === 0)) return undefined;
  const all = packages.map((at) => filesIn(at, at === directory ? entries : mainOf(at)));
  for (const [i, { outputs, sources, isBuildable }] of all.entries()) {
    // The project's own output, at index 0, is compared with the sources of all these packages.
    const changed = newest(i === 0 ? all.flatMap((one) => one.sources) : sources);
    const stale = outputs.map(newest).find(({ timeMs }) => timeMs < changed.timeMs);
    if (isBuildable && stale !== undefined)
      return `${relative(directory, stale.path)} is older than ${relative(directory, changed.path)}`;
  }
  return undefined;
}

/** Whether a Node project has a build script, and output of an earlier build. */
export function hasOutput(directory: string, entries: readonly string[]): boolean {
  return buildScripts(directory).length > 0 && filesOf(directory, entries).outputs.length > 0;
}

/**
 * Returns a reason for a new build if the build may read one of the function's environment variables, or a
 * public one of this shell, such as VITE_URL. The output in the directory may have been built without them.
 * @param ofFunction returns the names of the function's variables, and is called only if the output could
 *   depend on them
 */
export async function missedVariable(
  directory: string,
  entries: readonly string[],
  ofFunction: () => Promise<readonly string[]>,
): Promise<string | undefined> {
  if (!readsVariables(directory)) return undefined;
  const { outputs, sources, isBuildable } = filesOf(directory, entries);
  if (!isBuildable) return undefined;
  const names = (await ofFunction()).filter((name) => name !== 'NODE_ENV');
  const { lines, run } = buildCode(directory);
  const texts = sources.filter((file) => TEXT.test(file));
  const inSources = mentionedIn(texts, names);
  const readAtStart = mentionedIn(
    [...entries, ...outputs.flat().filter((file) => /\.[cm]?js$/.test(file))],
    inSources,
  );
  // The build may read a variable that is public or in its scripts, one that its configuration or the files
  // that it runs mention, and a public one of this shell that the sources mention. It has also read one that
  // is in the sources but no longer in the output.
  const [name] = [
    ...names.filter(
      (one) => isPublic(directory, one) || lines.some((line) => line.split(/\W+/).includes(one)),
    ),
    ...mentionedIn(
      [...run.map((file) => join(directory, file)), ...sources.filter((file) => CONFIGURATION.test(file))],
      names,
    ),
    ...mentionedIn(
      texts,
      Object.keys(process.env).filter((one) => isPublic(directory, one)),
    ),
    ...(outputs.length === 0 ? [] : inSources.filter((one) => !readAtStart.includes(one))),
  ];
  return name && `the build may read the variable ${name}`;
}

/** Whether the project's framework puts a variable of this name into its output. */
function isPublic(directory: string, variable: string): boolean {
  if (!variable.startsWith('PUBLIC_')) return PUBLIC_VARIABLE.test(variable);
  const { dependencies, devDependencies } = manifestOf(directory);
  return Object.keys({ ...dependencies, ...devDependencies }).some((name) => READS_BARE_PUBLIC.test(name));
}

/** Whether a project's build may read variables. TypeScript's compiler alone reads none. */
function readsVariables(directory: string): boolean {
  return (
    buildScripts(directory).length > 0 &&
    buildCode(directory).lines.some((line) => !/^tsc(?: [^&;|$]*)?$/.test(line))
  );
}

/** Returns the lines of the build's scripts, and the files that they run. */
function buildCode(directory: string): {
  readonly lines: readonly string[];
  readonly run: readonly string[];
} {
  const { scripts = {} } = manifestOf(directory);
  const lines = Object.entries(scripts).flatMap(([name, line]) =>
    /build|compile/.test(name) || buildScripts(directory).includes(name) ? [line] : [],
  );
  const run = lines.flatMap((line) => line.match(/(?<=\b(?:node|tsx|sh|bash) +)[\w./-]+/g) ?? []);
  return { lines, run };
}

/**
 * Returns the reason for a build if a Go program is older than its sources.
 * @param program its path from the directory of the Go module
 */
export function staleGoProgram(directory: string, program: string): string | undefined {
  const file = join(directory, program);
  if (statOf(file)?.isFile() !== true || headOf(file).startsWith('#!')) return undefined;
  const sources = ownFiles(directory).files.filter((path) => /(?<!_test)\.go$|\/go\.mod$/.test(path));
  const { path, timeMs } = newest(sources);
  return newest([file]).timeMs < timeMs ? `${program} is older than ${relative(directory, path)}` : undefined;
}

/**
 * Returns the reason for a build with Maven, Gradle or Cargo, which keep sources in directories named src. It
 * is undefined if the output is up to date, or there are no sources to build it from.
 * @param manifest a file such as pom.xml
 * @param outputs the absolute paths of the built files
 */
export function staleCompiled(
  directory: string,
  manifest: string,
  outputs: readonly string[],
): string | undefined {
  const sources = ownFiles(directory).files.filter((file) =>
    /^(?!target\/|build\/)(?:.*\/)?src\/(?!test\/)/.test(relative(directory, file)),
  );
  const built = newest(outputs);
  const changed = newest([...sources, ...new Set(sources.map(dirname)), join(directory, manifest)]);
  if (sources.length === 0 || built.timeMs >= changed.timeMs) return undefined;
  return `${relative(directory, built.path)} is older than ${relative(directory, changed.path)}`;
}

interface PackageFiles {
  /**
   * The output, in groups of files. Only the newest of a group counts, because a build need not rewrite all
   * of them.
   */
  readonly outputs: readonly (readonly string[])[];
  readonly sources: readonly string[];
  /** True if the package has a build script, and sources to build from. */
  readonly isBuildable: boolean;
}

function filesOf(directory: string, entries: readonly string[], withSettings = true): PackageFiles {
  const scripts = buildScripts(directory);
  const { files } = ownFiles(directory);
  const git = new GitIgnore(directory);
  const isIgnored = (path: string): boolean => git.ignores(path, statOf(path)?.isDirectory() === true);
  const written = entries
    .map((entry) => topOf(directory, entry))
    .filter((top) => isIgnored(top) || isWritten(directory, top));
  const places = [...USUAL_OUTPUTS.map((name) => join(directory, name)), ...written];
  const others = files.filter(
    (file) => !places.some((place) => contains(place, file)) && !NO_SOURCE.test(relative(directory, file)),
  );
  const known = [
    ...places.map((place) => files.filter((file) => contains(place, file))),
    ...HIDDEN_OUTPUTS.map((name) => [join(directory, name)].filter(statOf)),
  ].filter((group) => group.length > 0);
  const generated = others.filter((file) => GENERATED.test(file) && isIgnored(file));
  const sources = others.filter((file) => !isIgnored(file));
  const settings = files.filter((file) => SETTINGS.test(basename(file)));
  // The time of a directory shows that a source was removed or renamed.
  const parents = new Set(sources.map(dirname));
  for (const changing of [directory, ...others.filter(isIgnored).map(dirname)]) parents.delete(changing);
  return {
    outputs: known.length > 0 || generated.length === 0 ? known : [generated],
    sources: [...sources, ...parents, ...(withSettings && readsVariables(directory) ? settings : [])],
    isBuildable:
      scripts.length > 0 &&
      sources.some((file) => !entries.includes(file) && !BESIDE_OUTPUT.test(relative(directory, file))),
  };
}

/**
 * Whether an entry of the directory is compiled from TypeScript, or is the target of the build's commands or
 * of a script that they run.
 */
function isWritten(directory: string, path: string): boolean {
  if (path.endsWith('.js') && statOf(path.replace(/js$/, 'ts')) !== undefined) return true;
  const { lines, run } = buildCode(directory);
  const text = (name: string): string =>
    statOf(join(directory, name))?.isFile() === true ? headTextOf(join(directory, name), READ_BYTES) : '';
  const outDir = /"outDir"\s*:\s*"(.*?)"/.exec(text('tsconfig.json'))?.[1] ?? '';
  const words = [...lines, ...run.map(text), outDir].flatMap((one) => one.split(/[^\w.-]+/));
  return basename(path) !== 'src' && words.includes(basename(path));
}

/** Returns the top-level entry of the directory that contains the path. */
function topOf(directory: string, path: string): string {
  return ancestorsOf(path).find((at) => dirname(at) === directory) ?? path;
}

function mainOf(directory: string): readonly string[] {
  const { main } = manifestOf(directory);
  return [findModule(join(directory, typeof main === 'string' ? main : 'index.js')) ?? []].flat();
}

function newest(paths: readonly string[]): { readonly path: string; readonly timeMs: number } {
  return paths
    .map((path) => ({ path, timeMs: statOf(path)?.mtimeMs ?? 0 }))
    .reduce((one, other) => (other.timeMs > one.timeMs ? other : one), { path: '', timeMs: 0 });
}
