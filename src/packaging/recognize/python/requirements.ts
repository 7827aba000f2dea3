/**
 * Reads the packages that a Python project asks for, and chooses the tool that installs them: pip, uv, Poetry
 * or Pipenv. The result serves only baton's decisions, such as whether an environment is up to date. For the
 * installation, the tool reads its own files.
 */
import { existsSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { parse } from 'smol-toml';
import { readSourceText } from '../../../config/text.ts';
import { isMap } from '../../../lib/objects.ts';
import { ancestorsOf, contains } from '../../../sources/paths.ts';
import { invalidPath, linesOf } from '../../../sources/source.ts';

export const PYTHON_MANIFESTS: readonly string[] = ['requirements.txt', 'pyproject.toml', 'Pipfile'];
export const PYTHON_LOCKS: readonly string[] = ['uv.lock', 'poetry.lock', 'Pipfile.lock'];

export type PythonManager = 'pip' | 'uv' | 'poetry' | 'pipenv';

/** One package that a project asks for. */
export interface Requirement {
  /** The package's name in lower case. It is empty for a path or a URL without a name. */
  readonly name: string;
  /** The allowed versions, such as `>=1.2,<2`. If it is empty, any version is allowed. */
  readonly range: string;
  /**
   * Whether the requirement has a condition, such as `; sys_platform == "win32"`, so that it may not apply to
   * the workers. It is true for every package of uv.lock or poetry.lock.
   */
  readonly isConditional: boolean;
  /** A local package's path, as it is written. In a line of requirements, it must begin with a dot. */
  readonly path?: string | undefined;
}

export interface Requirements {
  readonly manager: PythonManager;
  /** The file that they come from, as a path from the project's directory. */
  readonly source: string;
  /** The packages that the project asks for. */
  readonly listed: readonly Requirement[];
  /** The packages of uv.lock or poetry.lock, of the files of constraints, or of `tool.uv.sources`. */
  readonly pinned: readonly Requirement[];
  /** The absolute paths of the local packages, which are the requirements that have a `path`. */
  readonly locals: readonly string[];
}

export interface LockedPackage extends Requirement {
  /** The hashes of its files. Only Poetry's are read. */
  readonly hashes: readonly unknown[];
}

/**
 * Returns a project's requirements from the first file that has some, or undefined if it lists no packages.
 * @throws BatonError `invalid-argument` if a file does not parse
 */
export function requirementsOf(directory: string): Requirements | undefined {
  const has = (name: string): boolean => existsSync(join(directory, name));
  const project = readData(directory, 'pyproject.toml');
  const poetry = tableAt(project, 'tool', 'poetry');
  const standard = standardDependencies(directory).map(requirementIn);
  const ofPoetry = Object.entries(tableAt(poetry, 'dependencies'))
    .filter(([name, one]) => name !== 'python' && valueAt(one, 'optional') !== true)
    .map(entryOf);
  const own = [...standard, ...ofPoetry];
  // The order below is the precedence: uv.lock, requirements.txt, Pipenv's files, and then pyproject.toml.
  const uvLock = uvLockOf(directory);
  if (uvLock !== undefined && standard.length > 0)
    return requirements(directory, 'uv', relative(directory, uvLock), standard, lockedPackages(uvLock));
  const ofFile = requirementsFile(directory, 'requirements.txt');
  if (ofFile !== undefined) return ofFile;
  const locked = Object.entries(tableAt(readData(directory, 'Pipfile.lock'), 'default')).map(entryOf);
  if (locked.length > 0) return requirements(directory, 'pipenv', 'Pipfile.lock', locked);
  const ofPipfile = Object.entries(tableAt(readData(directory, 'Pipfile'), 'packages')).map(entryOf);
  if (ofPipfile.length > 0) return requirements(directory, 'pipenv', 'Pipfile', ofPipfile);
  if (own.length === 0) return undefined;
  if (has('poetry.lock'))
    return requirements(
      directory,
      'poetry',
      'poetry.lock',
      own,
      lockedPackages(join(directory, 'poetry.lock')),
    );
  if (ofPoetry.length > 0 || 'source' in poetry)
    return requirements(directory, 'poetry', 'pyproject.toml', own);
  const sources = Object.entries(tableAt(project, 'tool', 'uv', 'sources')).map(entryOf);
  const isOfUv = valueAt(project, 'tool', 'uv') !== undefined || has('uv.toml');
  return requirements(directory, isOfUv ? 'uv' : 'pip', 'pyproject.toml', own, sources);
}

/**
 * Reads a file such as requirements.txt, and returns undefined if it is missing or empty.
 * @param source its path from the directory
 */
export function requirementsFile(directory: string, source: string): Requirements | undefined {
  const first = join(directory, source);
  const inFiles = (files: readonly string[]): readonly Requirement[] =>
    files
      .flatMap(linesOf)
      .filter((line) => !/^-(?!e|-editable)/.test(line))
      .map(requirementIn);
  if (linesOf(first).length === 0) return undefined;
  const required = includedFiles(first, /^(?:-r|--requirement)[ =]*(\S+)/);
  const constraints = includedFiles(first).filter((file) => !required.includes(file));
  return requirements(directory, 'pip', source, inFiles(required), inFiles(constraints));
}

function requirements(
  directory: string,
  manager: PythonManager,
  source: string,
  listed: readonly Requirement[],
  pinned: readonly Requirement[] = [],
): Requirements {
  const base = manager === 'uv' ? dirname(join(directory, source)) : directory;
  const locals = [...listed, ...pinned]
    .flatMap(({ path }) => (path === undefined ? [] : [resolve(base, path)]))
    // uv lists the project and its workspace too, which are not installed.
    .filter((path) => manager !== 'uv' || !contains(path, directory));
  return { manager, source, listed, pinned, locals };
}

/**
 * Returns the dependencies in the table `project` of pyproject.toml
 * (https://packaging.python.org/en/latest/specifications/pyproject-toml/).
 */
export function standardDependencies(directory: string): readonly string[] {
  return listAt(readData(directory, 'pyproject.toml'), 'project', 'dependencies').map(String);
}

/** Returns the project's own uv.lock, or that of the workspace that has it as a member. */
function uvLockOf(directory: string): string | undefined {
  const [own, ...above] = ancestorsOf(directory).map((place) => join(place, 'uv.lock'));
  if (own !== undefined && existsSync(own)) return own;
  const isOwn = (lock: string, { path }: Requirement): boolean =>
    path !== undefined && resolve(dirname(lock), path) === directory;
  return above.filter(existsSync).find((lock) => lockedPackages(lock).some((one) => isOwn(lock, one)));
}

/** Returns the packages in uv.lock or poetry.lock. */
export function lockedPackages(file: string): readonly LockedPackage[] {
  return listAt(readData(dirname(file), basename(file)), 'package').map((one) => {
    const source = tableAt(one, 'source');
    const ofPoetry = ['directory', 'file'].includes(textAt(source, 'type') ?? '') ? 'url' : '';
    const keys = ['editable', 'virtual', 'directory', 'path', ofPoetry];
    return {
      name: textAt(one, 'name')?.toLowerCase() ?? '',
      range: textAt(one, 'version') ?? '',
      isConditional: true,
      path: keys.map((key) => textAt(source, key)).find(Boolean),
      hashes: listAt(one, 'files').map((entry) => valueAt(entry, 'hash')),
    };
  });
}

/** Parses a line as in requirements.txt (https://pip.pypa.io/en/stable/reference/requirement-specifiers/). */
function requirementIn(line: string): Requirement {
  const [, name = '', range = ''] =
    /^([a-z\d][\w.-]*)(?![\w.+:/-])\s*(?:\[.*?\])?\s*\(?((?:[<>=!~]=*\s*[\w.*+!]+[\s,]*)*)/i.exec(line) ?? [];
  const path = /^(?:(?:-e|--editable)[ =]*)?(\.[^\s[]*)/.exec(line)?.[1];
  return { name: name.toLowerCase(), range: range.trim(), isConditional: line.includes(';'), path };
}

/** Parses an entry in a table of Poetry, Pipenv or uv. Poetry takes a list for several conditions. */
function entryOf([name, entry]: readonly [string, unknown]): Requirement {
  const conditions = ['markers', 'platform', 'python', 'sys_platform'];
  return {
    name: name.toLowerCase(),
    range: (typeof entry === 'string' ? entry : textAt(entry, 'version')) ?? '',
    isConditional: Array.isArray(entry) || conditions.some((key) => valueAt(entry, key) !== undefined),
    path: textAt(entry, 'path') ?? textAt(entry, 'file')?.match(/^\..*/)?.[0],
  };
}

/** Returns the names of the listed packages, in lower case. */
export function namesOf({ listed }: Requirements): readonly string[] {
  return listed.map(({ name }) => name).filter(Boolean);
}

/** Returns a file of requirements, and those that it includes with -r and -c. */
export function includedFiles(
  first: string,
  option: RegExp = /^(?:-[rc]|--requirement|--constraint)[ =]*(\S+)/,
): readonly string[] {
  const files = new Set([first]);
  for (const file of files)
    for (const line of linesOf(file)) {
      const name = option.exec(line)?.[1];
      if (name !== undefined) files.add(resolve(dirname(file), name));
    }
  return [...files];
}

/** Parses a TOML file, or Pipfile.lock as JSON. Returns undefined if the file is missing. */
export function readData(directory: string, name: string): unknown {
  const file = join(directory, name);
  if (!existsSync(file)) return undefined;
  try {
    return name === 'Pipfile.lock' ? JSON.parse(readSourceText(file)) : parse(readSourceText(file));
  } catch (error) {
    throw invalidPath(`${file}: ${(error as Error).message.split('\n')[0]}`, 'correct it and deploy again');
  }
}

/** Like `readData`, but ignores an invalid file, because the installation reports that. */
export function dataIfValid(directory: string, name: string): unknown {
  try {
    return readData(directory, name);
  } catch {
    return undefined;
  }
}

/** Returns the value at a path of keys in nested tables, or undefined if there is none. */
export function valueAt(value: unknown, ...keys: readonly string[]): unknown {
  return keys.reduce((outer, key) => (isMap(outer) ? outer[key] : undefined), value);
}

function tableAt(value: unknown, ...keys: readonly string[]): Readonly<Record<string, unknown>> {
  const found = valueAt(value, ...keys);
  return isMap(found) ? found : {};
}

function listAt(value: unknown, ...keys: readonly string[]): readonly unknown[] {
  const found = valueAt(value, ...keys);
  return Array.isArray(found) ? found : [];
}

function textAt(value: unknown, key: string): string | undefined {
  const found = valueAt(value, key);
  return typeof found === 'string' ? found : undefined;
}
