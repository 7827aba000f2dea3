/**
 * Leaves Node's development dependencies, here also called tools, out of a program's artifact, with and
 * without a build. package-path.ts calls this before it selects the files.
 *
 * A package stays if the server imports or names it, unless the build has bundled those imports. It also
 * stays if another package loads it (used-packages.ts). All stay if a command runs one of them, since a tool
 * loads others as its plugins, and also if baton cannot tell which ones the server loads. The exceptions are
 * the tools that only run the server (runners.ts). A notice names the development dependencies that stay
 * out.
 *
 * A program is a function that a command starts, and the server is its code. `words` are the words of its
 * commands, and `homes` the directories in which these run. A member is a package of the project's workspace.
 */
import { existsSync, realpathSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, dirname, extname, join, relative } from 'node:path';
import { ancestorsOf, contains, entriesOf, isReadable, statOf } from '../../../sources/paths.ts';
import { keysText } from '../../../lib/wording.ts';
import { factOf } from '../../common/file-facts.ts';
import { dataFilesOf, wordsOf } from '../private/data-files.ts';
import { codeIn } from '../../common/named-files.ts';
import { ownFiles, sitePackages } from '../../../sources/own-files.ts';
import { membersOf, workspaceOf } from '../../../sources/project-root.ts';
import { isForBrowsers, isNodeProgram, MAX_SCANNED_BYTES, referencesIn } from '../../common/references.ts';
import { codeOf, isPython, isScript, linesOf } from '../../../sources/source.ts';
import {
  findPackage,
  hasPlugAndPlay,
  installedPackages,
  packageOf,
  withDependencies,
} from '../../recognize/node/installed-packages.ts';
import { findModule, manifestOf } from '../../../sources/manifest.ts';
import { packageNameIn } from './package-loads.ts';
import { pythonEnvironment } from '../../recognize/python/virtual-environment.ts';
import { loadedByRunner, nodemonLines, RUNNERS } from './runners.ts';
import { UsedPackages } from './used-packages.ts';
import { productionPackages } from '../../build/node/production-packages.ts';
import type { WorkCopy } from '../../common/commands/work-copy.ts';
import { NODE_MANAGERS } from '../../recognize/scripts/names.ts';
import { commandWords, isRun, reachOf } from '../../recognize/scripts/words.ts';

/** Matches the caches of build tools, which are left out after a build. */
const CACHE = /\/(?:node_modules\/\.(?:cache|vite[^/]*|astro)|\.next\/cache|\.svelte-kit)$/;
const TYPESCRIPT = /\.[cm]?tsx?$/;
/** The packages that compile the sources of pages, whose imports, styles and plugins may need any package. */
const COMPILERS = new Set(['vite', 'webpack', '@rspack/core', '@parcel/core', 'browserify', 'rollup']);
/** The packages that count as such compilers only if the server's own code imports them. */
const IMPORTED_COMPILERS = new Set(['next', 'esbuild']);
/** Matches the libraries that load all modules of a directory, such as migrations. */
const LOADS_DIRECTORY = /autoload|^(?:knex|typeorm|umzug|kysely|@mikro-orm|awilix|require-(?:dir|all))/;
/** Matches a call that loads a module by a name that is neither a literal nor evidently a path. */
const COMPUTED =
  /(?<![\w$.]|function |async )(?:require|import)\((?!\s*(?:\)|\/\*|['"][^'"]*['"]\s*[,)]|`[^`$]*`|['"`][./]|`\$\{[^}]*\}\/|`file:|(?:\w+\.)?(?:join|resolve|pathToFileURL)\(|new URL\(|__dirname))/;
/**
 * Matches a path that ends at node_modules, or continues with a computed name. A comparison with that word,
 * or a pattern for files to skip, is no path.
 */
const ALL_PACKAGES =
  /(?<!(?:[=!]=|\bcase|\.(?:includes|indexOf|lastIndexOf|startsWith|endsWith|split|has)\()\s?['"`]?|\*)['"`/]node_modules\/?(?:\$\{|['"`](?!\s*(?:[,+]\s*(?:['"]|`[^$])|[=!]=)))/;
/** Matches a path into one package, also in parts, as in `join('node_modules', 'name')`. */
const ONE_PACKAGE = /node_modules\/?(?:['"`]\s*[,+]\s*['"`]\/?)?(?<=['"`/])((?:@[\w.-]+\/)?\w[\w.-]*)/g;
/** Matches code such as `express.static(__dirname)`, whose pages may load any package. */
const WHOLE_DIRECTORY =
  /\b(?:static|serveStatic|sirv)\(\s*(?:__dirname|import\.meta\.dirname|process\.cwd\(\)|['"]\.\/?['"])\s*[,)]/;
/** Matches a line of pyproject.toml or a Pipfile that declares development dependencies. */
const PYTHON_TOOLS =
  /^(?:\[dependency-groups\]|\[dev-packages\]|\[tool\.poetry\.(?:dev-|group\.)|dev-dependencies\s*=)/;

export interface PackageChoice {
  /** Whether a path in the directory is left out. */
  readonly isLeftOut?: (path: string) => boolean;
  /** Whether the development dependencies that a workspace has installed outside the directory stay too. */
  readonly needsAllTools?: boolean;
  readonly notices: readonly string[];
}

export interface PackageUse {
  /** The start command, the lines of the release command and the processes, and NODE_OPTIONS. */
  readonly command: readonly string[];
  /** The values of the function's variables, which may name a package. */
  readonly values: readonly string[];
  /** Whether the build has put the development dependencies that the server imports into its output. */
  readonly isBundled: boolean;
}

/**
 * Decides which packages of a directory are left out.
 * @param copy the build's copy of the project, if a build has installed the packages in `directory`
 */
export function developmentFiles(
  directory: string,
  copy: WorkCopy | undefined,
  { command, values, isBundled }: PackageUse,
): PackageChoice {
  const isCache = (path: string): boolean => CACHE.test(path);
  const members = membersOf(directory);
  const tools = [directory, ...members].flatMap((at) =>
    toolsOf(at).flatMap((name) => findPackage(name, at) ?? []),
  );
  const isHoisted = copy === undefined && !existsSync(join(directory, 'node_modules'));
  if (copy === undefined && (tools.length === 0 || (isHoisted && workspaceOf(directory) === undefined)))
    return { notices: [] };
  const given = reachOf(directory, command);
  const lines = nodemonLines(given.homes, given.words);
  const { homes, words } = lines.length === 0 ? given : reachOf(directory, [...command, ...lines]);
  const keepAll = (why: string): PackageChoice => ({
    ...(copy && { isLeftOut: isCache }),
    notices: [`the development dependencies are packaged, because ${why}`],
  });
  const run = [...homes, ...members].flatMap((at) => toolsOf(at).filter((name) => isRun(name, at, words)));
  // nodemon's option --ignore often has that path.
  const paths = [...values, ...(words.has('--ignore') ? [] : words)];
  if (tools.length > 0 && paths.some((path) => /(?:^|\/)node_modules\/?$/.test(path)))
    return { ...keepAll('a command or a variable names node_modules'), needsAllTools: true };
  const runsTypes = run.some((name) => name !== 'nodemon');
  const code = isBundled ? [] : serverCode(directory, homes, words, runsTypes);
  const open = code.find((file) => !isForBrowsers(relative(directory, file)) && mayLoadAny(file));
  if (open !== undefined && tools.length > 0)
    return {
      ...keepAll(`baton cannot tell which packages ${relative(directory, open)} loads`),
      needsAllTools: true,
    };
  // programs/workspace.ts chooses among the packages outside the directory, and names those that stay out.
  if (isHoisted) return { notices: [] };
  const others = run.filter((name) => !RUNNERS.has(name));
  if (others.length > 0) return keepAll(`a command runs ${keysText([...new Set(others)])}`);
  const inUse = usedPackages({ directory, homes, words, code, values, tools, isBuilt: copy !== undefined });
  // After a build script, a server usually imports its compiler only for development.
  const mayCompile = tools.length > 0 && (copy === undefined || !manifestOf(directory).scripts?.['build']);
  const loader = inUse.loaderOfAny ?? (mayCompile ? compilerOf(inUse.directories, code, words) : undefined);
  if (loader !== undefined) return keepAll(`baton cannot tell which packages ${loader} loads`);
  // Without a build, no package manager has listed the packages for production. Every package that no tool
  // depends on then counts as one.
  const ofTools = copy === undefined ? withDependencies(tools) : undefined;
  const production = copy
    ? productionPackages(copy)
    : [
        ...members,
        ...installedPackages(directory).filter((path) => ofTools?.has(realpathSync(path)) !== true),
      ];
  // The dependencies of these packages are followed too. The package manager's list lacks the packages that
  // baton added for the workers' platform, and those that the build added.
  // Runners are added in this way too, because their compilers mention packages that they never load.
  const runners = [...homes, ...members].flatMap((at) =>
    run.flatMap((name) => [name, ...loadedByRunner(name, at)]).flatMap((name) => findPackage(name, at) ?? []),
  );
  inUse.addInstalled([...production, ...homes, ...runners]);
  const needed = new Set([...inUse.directories].flatMap(ancestorsOf));
  const isLeftOut = (path: string): boolean => {
    if (isCache(path)) return true;
    const isPackage = packageOf(path)?.directory === path && !/^[.@]/.test(basename(path));
    if (!isPackage) return false;
    const target = statOf(path) === undefined ? path : realpathSync(path);
    const isMember = packageOf(target) === undefined && contains(directory, target);
    return !isMember && !needed.has(target) && (ofTools?.has(target) ?? true);
  };
  const left = [directory, ...members].flatMap((at) =>
    toolsOf(at).filter((name) => {
      const path = findPackage(name, at);
      // A build may not have installed it.
      return path === undefined ? copy !== undefined : contains(directory, path) && isLeftOut(path);
    }),
  );
  return { isLeftOut, notices: left.length === 0 ? [] : [leftOutNotice(left)] };
}

function leftOutNotice(names: readonly string[]): string {
  const all = [...new Set(names)].sort().join(', ');
  return `not packaged: ${all} (development dependencies); to include one, move it to "dependencies" in package.json`;
}

interface Program {
  readonly directory: string;
  readonly homes: readonly string[];
  readonly words: ReadonlySet<string>;
  readonly code: readonly string[];
  readonly values: readonly string[];
  readonly tools: readonly string[];
  readonly isBuilt: boolean;
}

/**
 * Collects the packages that the code, its data files, the commands and the variables use, with all that
 * those load.
 */
function usedPackages({ directory, homes, words, code, values, tools, isBuilt }: Program): UsedPackages {
  const found = (names: readonly string[], from: readonly string[]): readonly string[] =>
    names.flatMap((name) => from.flatMap((at) => findPackage(name, at) ?? []));
  const usedBy = (file: string): readonly string[] => {
    const home = homes.findLast((at) => contains(at, file)) ?? directory;
    return found(namesIn(file, home, isBuilt), [home, dirname(file)]);
  };
  const own = ownFiles(directory).files.map((path) => ({ path, content: path }));
  // A link such as public/bootstrap may lead into a package, whose files are then listed as own files.
  const linked = own.flatMap(({ path }) =>
    relative(directory, path).includes('node_modules/') ? (packageOf(path)?.directory ?? []) : [],
  );
  const modules = code.map((path) => ({ path, content: path }));
  const data = [
    ...dataFilesOf(own, modules, homes, words).map(({ path }) => path),
    ...own.flatMap(({ path }) => (/\/\.env(?:\.production)?$/.test(path) && isReadable(path) ? path : [])),
  ];
  const run = homes.flatMap((at) =>
    Object.keys(manifestOf(at).dependencies ?? {}).filter((name) => isRun(name, at, words)),
  );
  const named = homes.flatMap(toolsOf).filter((name) => values.some((one) => packageNameIn(one) === name));
  const byPath = [...values, ...words].flatMap((text) =>
    text.includes('node_modules/') ? (packageNameIn(text) ?? []) : [],
  );
  // ts-node checks the types before it runs a module.
  const hasTypes = [...words].some((word) => /^ts-node\b/.test(word));
  const imports = code.flatMap((file) => (isPython(file) ? [] : referencesIn(file, true).imports));
  const inUse = new UsedPackages({ isBuilt, homes, tools, usedBy });
  // The first argument has the directories of the used packages. The second has the names of the tools whose
  // configuration files and plugins count as used too.
  inUse.addUsed(
    [
      ...[...code, ...data].flatMap(usedBy),
      ...found([...run, ...named, ...byPath], homes),
      ...linked,
      ...tools.filter((path) => hasTypes && path.includes('/node_modules/@types/')),
    ],
    [
      ...[...words].map((word) => basename(word)),
      // Only the import of a whole package, such as `next`, counts here. That of a part, such as `next/link`
      // in a page, does not make the framework read its configuration.
      ...imports.filter((name) => name === packageNameIn(name)),
    ],
  );
  return inUse;
}

function toolsOf(home: string): readonly string[] {
  return Object.keys(manifestOf(home).devDependencies ?? {});
}

/** Returns the name of a used package that compiles pages at run time, and so may load any package. */
function compilerOf(
  used: ReadonlySet<string>,
  code: readonly string[],
  words: ReadonlySet<string>,
): string | undefined {
  const names = new Set([...used].flatMap((path) => packageOf(path)?.name ?? []));
  const imports = code.flatMap((file) => referencesIn(file).imports);
  // `next start` only serves the output of a build.
  if (words.has('next') && (words.has('dev') || words.has('build'))) imports.push('next');
  return [...names].find(
    (name) => COMPILERS.has(name) || (IMPORTED_COMPILERS.has(name) && imports.includes(name)),
  );
}

/**
 * Returns a notice for the development dependencies that only their own tool can tell from other packages:
 * those of a Python environment, and of Yarn's Plug'n'Play.
 */
export function inseparableNotices(directory: string): readonly string[] {
  const notice = (place: string): string =>
    `any development dependencies in ${place} are packaged, because baton cannot tell them from the others`;
  const environment = pythonEnvironment(directory);
  if (environment !== undefined && sitePackages(join(directory, environment)).length > 0) {
    const lines = ['pyproject.toml', 'Pipfile'].flatMap((name) => linesOf(join(directory, name)));
    const hasTools =
      lines.some((line) => PYTHON_TOOLS.test(line)) ||
      entriesOf(directory).some(({ name }) => /^requirements[._-](?:dev|test)|^dev-requirements/.test(name));
    if (hasTools) return [`${notice(environment)}; --build leaves them out`];
  }
  const isZipped = hasPlugAndPlay(directory) && existsSync(join(directory, '.yarn/cache'));
  return isZipped && manifestOf(directory).devDependencies !== undefined ? [notice('.yarn/cache')] : [];
}

/**
 * Returns the modules that the server may run. Tests, the configuration of tools and TypeScript count only if
 * a command or another module loads them.
 * @param runsTypes whether a command runs TypeScript as it is, which then counts like JavaScript
 */
function serverCode(
  directory: string,
  homes: readonly string[],
  words: ReadonlySet<string>,
  runsTypes: boolean,
): readonly string[] {
  const started = homes.flatMap((at) =>
    [...words]
      .map((word) => join(at, word))
      .filter((file) => statOf(file)?.isFile() === true && isReadable(file))
      .filter((file) => isScript(file) || isNodeProgram(file)),
  );
  const own = codeIn(directory).filter((file) => !/\.config\.\w+$/.test(file));
  const files = new Set([
    ...own.filter((file) => runsTypes || !TYPESCRIPT.test(file)),
    ...started.filter((file) => !relative(directory, file).includes('node_modules/')),
  ]);
  let hasAlias = false;
  for (const file of files)
    for (const name of isPython(file) ? [] : referencesIn(file, true).imports) {
      const isTyped = TYPESCRIPT.test(file);
      // An alias of tsconfig.json may lead to any module, and so may a library that loads a directory.
      if (isTyped && !hasAlias && (isAlias(name, file) || LOADS_DIRECTORY.test(name))) {
        hasAlias = true;
        for (const one of own) files.add(one);
      }
      const path = join(dirname(file), name);
      if (!name.startsWith('.') || files.has(path) || name.includes('node_modules/')) continue;
      // TypeScript names a module by the extension that it has after compilation.
      const found = findModule(path) ?? (isTyped ? findModule(path.replace(/js(x?)$/, 'ts$1')) : undefined);
      if (found !== undefined && (isTyped || !TYPESCRIPT.test(found) || found === path)) files.add(found);
    }
  return [...files];
}

function isAlias(name: string, importer: string): boolean {
  if (name.startsWith('.') || isBuiltin(name)) return false;
  return findPackage(packageNameIn(name) ?? name, dirname(importer)) === undefined;
}

/**
 * Whether a file may load or serve packages that it does not name. A script that is too large to scan counts
 * as one.
 */
function mayLoadAny(file: string): boolean {
  if (isScript(file) && (statOf(file)?.size ?? 0) > MAX_SCANNED_BYTES) return true;
  return factOf('loads any package', file, () => {
    const code = codeOf(file);
    return isPython(file)
      ? /node_modules|['"]np[mx]\b/.test(code)
      : [COMPUTED, ALL_PACKAGES, WHOLE_DIRECTORY].some((pattern) => pattern.test(code));
  });
}

/**
 * Returns the packages that a module imports, and the tools that it names, for example as a view engine or a
 * child process.
 */
function namesIn(file: string, home: string, isBuilt: boolean): readonly string[] {
  // A manifest is skipped: a server may import it, but it names all packages.
  if (isPython(file) || /^package(?:-lock)?\.json$/.test(basename(file))) return [];
  const { imports, resolved, texts: literals } = referencesIn(file, true);
  const texts = isScript(file) ? literals : [...literals, ...wordsOf(file)];
  // The texts in next.config.js name loaders, which only its build needs.
  const tools = basename(file).startsWith('next.config.') ? [] : toolsOf(home);
  const nameOf = (text: string): string | readonly string[] => packageNameIn(text) ?? [];
  const names = new Set(texts.flatMap(nameOf));
  const spawns = imports.some((name) => /^(?:node:)?child_process$|^execa$/.test(name));
  const own = spawns ? texts.flatMap((text) => text.split(/\s+/)) : [];
  // After a build, a module that runs a script of package.json is usually a part of that build.
  const runsScripts = !isBuilt && own.some((word) => NODE_MANAGERS.has(word));
  const words = runsScripts ? commandWords(home, own) : new Set(own);
  // A scope may be a separate part of a path, and Express loads a view engine by a template's extension.
  const isNamed = (name: string): boolean =>
    names.has(name) ||
    name.split('/').every((part) => texts.includes(part)) ||
    texts.some((text) => extname(text) === `.${name}`);
  const named = tools.filter((name) => isNamed(name) || (spawns && isRun(name, home, words)));
  const byPath = factOf('packages by path', file, () =>
    [...codeOf(file).matchAll(ONE_PACKAGE)].map(([, name = '']) => name),
  );
  const loaded = [...imports, ...resolved].filter((name) => !isBuiltin(name)).flatMap(nameOf);
  return [...new Set([...loaded, ...named, ...(tools.length > 0 ? byPath : [])])];
}
