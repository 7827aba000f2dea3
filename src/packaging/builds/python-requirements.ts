/** The packages that a Python project asks for, and the tool that installs them. */
import { existsSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { parse } from 'smol-toml';
import { readSourceText } from '../../config/text.ts';
import { isMap } from '../../lib/objects.ts';
import { ancestorsOf, contains } from '../files/left-out.ts';
import { invalidPath, linesOf } from '../files/source.ts';

export const PYTHON_MANIFESTS: readonly string[] = ['requirements.txt', 'pyproject.toml', 'Pipfile'];
export const PYTHON_LOCKS: readonly string[] = ['uv.lock', 'poetry.lock', 'Pipfile.lock'];

export type PythonManager = 'pip' | 'uv' | 'poetry' | 'pipenv';

/** For decisions only. The project's tool reads its own files. */
export interface Requirement {
  /** In lower case. Empty for a path or a URL without a name. */
  readonly name: string;
  /** Such as `>=1.2,<2`. Empty: any version. */
  readonly range: string;
  /** It has a marker, so it may not apply to the workers. */
  readonly isConditional: boolean;
  /** A local package's path, as it is written. */
  readonly path?: string | undefined;
}

export interface Requirements {
  readonly manager: PythonManager;
  /** The file that they come from, as a path from the project's directory. */
  readonly source: string;
  readonly listed: readonly Requirement[];
  /** The versions of the lock file, or of the files of constraints. */
  readonly pinned: readonly Requirement[];
  /** Absolute paths of the packages that are installed from local files. */
  readonly locals: readonly string[];
}

export interface LockedPackage extends Requirement {
  /** Those of its files. Only Poetry's are read. */
  readonly hashes: readonly unknown[];
}

/** @returns undefined if the project lists no packages. @throws BatonError `invalid-argument` if a file does not parse */
export function requirementsOf(directory: string): Requirements | undefined {
  const has = (name: string): boolean => existsSync(join(directory, name));
  const project = readData(directory, 'pyproject.toml');
  const poetry = tableAt(project, 'tool', 'poetry');
  const standard = standardDependencies(directory).map(requirementIn);
  const ofPoetry = Object.entries(tableAt(poetry, 'dependencies'))
    .filter(([name, one]) => name !== 'python' && valueAt(one, 'optional') !== true)
    .map(entryOf);
  const own = [...standard, ...ofPoetry];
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

/** @param source a path from the directory. @returns undefined if the file is missing or empty */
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

/** The list in the table `project`: https://packaging.python.org/en/latest/specifications/pyproject-toml/ */
export function standardDependencies(directory: string): readonly string[] {
  return listAt(readData(directory, 'pyproject.toml'), 'project', 'dependencies').map(String);
}

/** The project's own lock file, or that of the workspace that has it as a member. */
function uvLockOf(directory: string): string | undefined {
  const [own, ...above] = ancestorsOf(directory).map((place) => join(place, 'uv.lock'));
  if (own !== undefined && existsSync(own)) return own;
  const isOwn = (lock: string, { path }: Requirement): boolean =>
    path !== undefined && resolve(dirname(lock), path) === directory;
  return above.filter(existsSync).find((lock) => lockedPackages(lock).some((one) => isOwn(lock, one)));
}

/** The packages in uv.lock or poetry.lock. */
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

/** A line as in requirements.txt: https://pip.pypa.io/en/stable/reference/requirement-specifiers/ */
function requirementIn(line: string): Requirement {
  const [, name = '', range = ''] =
    /^([a-z\d][\w.-]*)(?![\w.+:/-])\s*(?:\[.*?\])?\s*\(?((?:[<>=!~]=*\s*[\w.*+!]+[\s,]*)*)/i.exec(line) ?? [];
  const path = /^(?:(?:-e|--editable)[ =]*)?(\.[^\s[]*)/.exec(line)?.[1];
  return { name: name.toLowerCase(), range: range.trim(), isConditional: line.includes(';'), path };
}

/** An entry in a table of Poetry, Pipenv or uv. Poetry takes a list for several conditions. */
function entryOf([name, entry]: readonly [string, unknown]): Requirement {
  const conditions = ['markers', 'platform', 'python', 'sys_platform'];
  return {
    name: name.toLowerCase(),
    range: (typeof entry === 'string' ? entry : textAt(entry, 'version')) ?? '',
    isConditional: Array.isArray(entry) || conditions.some((key) => valueAt(entry, key) !== undefined),
    path: textAt(entry, 'path') ?? textAt(entry, 'file')?.match(/^\..*/)?.[0],
  };
}

/** The names of distributions, in lower case. */
export function namesOf({ listed }: Requirements): readonly string[] {
  return listed.map(({ name }) => name).filter(Boolean);
}

/** A file of requirements, and those that it includes with -r and -c. */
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

export function readData(directory: string, name: string): unknown {
  const file = join(directory, name);
  if (!existsSync(file)) return undefined;
  try {
    return name === 'Pipfile.lock' ? JSON.parse(readSourceText(file)) : parse(readSourceText(file));
  } catch (error) {
    throw invalidPath(`${file}: ${(error as Error).message.split('\n')[0]}`, 'correct it and deploy again');
  }
}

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
