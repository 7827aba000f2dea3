/**
 * Searches a project's own code: the files that run in a sandbox, as opposed to its dependencies and its
 * auxiliary files, which are documents, tests and build scripts. own-heap.ts uses this, so that a heap
 * setting in a build script does not count as one of the program.
 */
import { realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Sources } from '../packaged.ts';
import { GitIgnore } from '../common/git-ignore.ts';
import { contains, pathFrom, statOf } from '../../sources/paths.ts';
import { ownFiles } from '../../sources/own-files.ts';
import { isForDevelopment, isNodeProgram, referencesIn } from '../common/references.ts';
import { findModule, manifestOf } from '../../sources/manifest.ts';
import { scriptsIn } from '../recognize/scripts/names.ts';
import { scriptsRunBy } from '../recognize/scripts/words.ts';

export interface OwnCode {
  /** The project's directory before any build, or its only file. */
  readonly path: string;
  /** The directory in which a build has run. */
  readonly builtIn: string | undefined;
  /** The files and directories from which the artifact is made. */
  readonly sources: Sources;
  /** The command lines and the texts of the shell scripts that start the function. */
  readonly startTexts: readonly string[];
}

export const CODE: RegExp =
  /\.(?:[cm]?[jt]sx?|astro|vue|svelte|coffee|py|rb|php|go|rs|java|kt|scala|clj|groovy)$/;
const NOT_AT_RUN_TIME = [
  // These are documents, and copies of dependencies.
  /^(?:docs?|examples?|vendor|third[_-]party)\/|^\.pnp\./,
  // These are tests.
  /^(?:spec|cypress|bench(?:marks?)?)\/|_test\.(?:go|py)$|(?:^|\/)conftest\.py$/,
  // These are build scripts.
  /^(?:(?:scripts?|tools|bin)\/)?(?:pre|post|es)?build\b[^/]*$|^(?:scripts?|tools)\/build\//,
  /(?:^|\/)(?:(?:gulpfile|Gruntfile|webpack|rollup|esbuild|karma|babel)\.[^/]*|setup\.py)$/,
];
/** The hidden directories that are searched too. React Router and Remix keep the server's modules there. */
const HIDDEN_CODE = ['.server'];
const BUILD_SCRIPT = /build|bundle|install|prepare|compile/;
/** Captures the file that a script runs, as opposed to those that it gives to a compiler. */
const RUN_FILE = /\b(?:node|tsx|ts-node|zx|python3?)(?: +-\S+)* +([^\s;&|]+)/g;

/**
 * Whether a file's place or name suggests that it does not run in a sandbox.
 * @param path the path relative to the project
 */
export function isAuxiliary(path: string): boolean {
  return isForDevelopment(path) || NOT_AT_RUN_TIME.some((pattern) => pattern.test(path));
}

/**
 * Returns the first file of the own code that passes a test. An auxiliary file counts only if the start
 * command or the other code names it.
 */
export function findInOwnCode(code: OwnCode, test: (file: string) => boolean): string | undefined {
  const { path, builtIn, sources } = code;
  if (statOf(path)?.isDirectory() !== true) return sources.files.filter(isCode).find(test);
  const home = realpathSync(builtIn ?? path);
  const isOutside = (place: string): boolean => !contains(home, place) && !contains(path, place);
  const parts = [path, ...sources.trees.filter(isOutside)].map((root) => codeIn(root, builtIn !== undefined));
  const certain = [...parts.flatMap(({ main }) => main), ...sources.files.filter(isOutside).filter(isCode)];
  const found = certain.find(test);
  if (found !== undefined) return found;
  const auxiliary = parts.flatMap((part) => part.auxiliary).filter(test);
  if (auxiliary.length === 0) return undefined;
  const reached = reachedFrom([...certain, ...startModules(code)], path);
  return auxiliary.find((file) => reached.has(file));
}

/**
 * Lists the code in a directory, divided into auxiliary files and the rest (`main`). If baton has built the
 * project, and the directory's package.json has a build script, files that Git ignores are left out, because
 * the output of an earlier build also contains dependencies.
 */
function codeIn(root: string, isBuilt: boolean): { main: string[]; auxiliary: string[] } {
  const scripts = scriptsIn(root);
  const building = new Set(scripts.filter(([name]) => BUILD_SCRIPT.test(name)));
  const ignored = isBuilt && building.size > 0 ? new GitIgnore(root) : undefined;
  for (const [, line] of building) for (const next of scriptsRunBy(line, scripts)) building.add(next);
  const buildFiles = new Set(
    [...building].flatMap(([, line]) =>
      Array.from(line.matchAll(RUN_FILE), ([, file = '']) => findModule(join(root, file))),
    ),
  );
  const files = ownFiles(root, HIDDEN_CODE).files.filter(
    (file) => isCode(file) && ignored?.ignores(file, false) !== true,
  );
  const isMain = (file: string): boolean => !buildFiles.has(file) && !isAuxiliary(pathFrom(root, file));
  return { main: files.filter(isMain), auxiliary: files.filter((file) => !isMain(file)) };
}

function isCode(file: string): boolean {
  return CODE.test(file) || (/\/bin\/[^./]+$/.test(file) && isNodeProgram(file));
}

/** Returns the modules that the start commands name. `node .` names the manifest's main module. */
function startModules({ path, startTexts }: OwnCode): string[] {
  const { main } = manifestOf(path);
  const words = startTexts.flatMap((text) => text.split(/[\s=;&|'"]+/));
  return words
    .map((word) => (/^\.\/?$/.test(word) && typeof main === 'string' ? main : word))
    .flatMap((word) => (word === '' ? [] : (findModule(join(path, word)) ?? [])));
}

/**
 * Returns these files and all that they reach, through relative imports and through paths, such as those of
 * threads.
 */
function reachedFrom(files: readonly string[], root: string): ReadonlySet<string> {
  const reached = new Set(files);
  for (const file of reached) {
    const { imports, paths } = referencesIn(file);
    const names = [
      ...imports.filter((name) => name.startsWith('.')),
      ...paths.map(({ parts }) => join(...parts)).filter((name) => CODE.test(name)),
    ];
    for (const place of names.flatMap((name) => [join(dirname(file), name), join(root, name)])) {
      // TypeScript imports a module by the name of its output, so it is also looked up without that
      // extension.
      const found = findModule(place) ?? findModule(place.replace(/\.[cm]?js$/, ''));
      if (found !== undefined) reached.add(found);
    }
  }
  return reached;
}
