/** The packages and the interpreter that a Python project asks for. */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { parse } from 'smol-toml';
import { readSourceText } from '../../config/text.ts';
import { isMap } from '../../lib/objects.ts';
import { invalidPath } from '../files/source.ts';

export const PYTHON_MANIFESTS: readonly string[] = ['requirements.txt', 'pyproject.toml', 'Pipfile'];
export const PYTHON_LOCKS: readonly string[] = ['uv.lock', 'poetry.lock', 'Pipfile.lock'];

export interface Requirements {
  /** The file that they come from. */
  readonly source: string;
  /** In the format of requirements.txt. */
  readonly lines: readonly string[];
  /** Versions from a lock file, for packages that may be needed. */
  readonly constraints: readonly string[];
  /** Absolute paths of the packages that are copied from local files. */
  readonly locals: readonly string[];
  /** Packages that the project takes from a path or a repository, which `lines` do not say. */
  readonly elsewhere: readonly string[];
}

/** @returns undefined if the project lists no packages. @throws BatonError `invalid-argument` if a file does not parse */
export function requirementsOf(directory: string): Requirements | undefined {
  const listed = includedFiles(join(directory, 'requirements.txt')).flatMap((file) => linesOf(file));
  const project = read(directory, 'pyproject.toml');
  const declared = at(project, 'project', 'dependencies');
  const poetry = Object.entries(tableAt(project, 'tool', 'poetry', 'dependencies')).filter(
    ([name, one]) => name !== 'python' && at(one, 'optional') !== true,
  );
  const own = Array.isArray(declared) ? declared.map(String) : poetry.map(requirementOf);
  const locked = Object.entries(tableAt(read(directory, 'Pipfile.lock'), 'default')).map(([name, one]) =>
    [[name, at(one, 'version')].join(''), at(one, 'markers')].filter(Boolean).join(' ; '),
  );
  const sources: readonly (readonly [string, readonly string[]])[] = [
    ['uv.lock', own],
    ['requirements.txt', listed],
    ['Pipfile.lock', locked],
    ['Pipfile', Object.entries(tableAt(read(directory, 'Pipfile'), 'packages')).map(requirementOf)],
    ['poetry.lock', own],
    ['pyproject.toml', own],
  ];
  const [source, lines = []] =
    sources.find(([name, all]) => all.length > 0 && existsSync(join(directory, name))) ?? [];
  if (source === undefined) return undefined;
  const paths =
    source === 'uv.lock' ? uvPaths(directory) : lines.flatMap((line) => /^\.[^\s[]*/.exec(line) ?? []);
  const redirected = [
    ...Object.keys(tableAt(project, 'tool', 'uv', 'sources')),
    ...poetry
      .filter(([, one]) => ['path', 'git', 'url', 'source'].some((key) => at(one, key)))
      .map(([name]) => name),
  ];
  return {
    ...{ source, lines, constraints: source === 'poetry.lock' ? poetryVersions(directory) : [] },
    locals: paths.map((path) => resolve(directory, path)),
    elsewhere: source === 'poetry.lock' || source === 'pyproject.toml' ? redirected : [],
  };
}

/** An entry of Poetry or of a Pipfile: https://python-poetry.org/docs/dependency-specification/ */
function requirementOf([name, entry]: readonly [string, unknown]): string {
  const extras = at(entry, 'extras');
  const written = at(entry, 'version') ?? entry;
  const range = typeof written === 'string' && !written.includes('|') ? written.trim() : '*';
  // A caret keeps the first number that is not zero, and a tilde the first two.
  const kept = (/^\^((?:0\.)*\d+)/.exec(range) ?? /^~(\d+(?:\.\d+)?)/.exec(range))?.[1];
  const version =
    kept === undefined ? range.replace(/^\*$/, '').replace(/^\d/, '==$&') : `>=${range.slice(1)},==${kept}.*`;
  return `${name}${Array.isArray(extras) ? `[${extras.join(',')}]` : ''}${version}`;
}

/** The local packages in uv.lock, except the project itself. */
function uvPaths(directory: string): readonly string[] {
  const packages = at(read(directory, 'uv.lock'), 'package');
  return (Array.isArray(packages) ? packages : [])
    .flatMap((one) => ['editable', 'directory', 'path'].map((key) => at(one, 'source', key)))
    .filter((path): path is string => typeof path === 'string' && path !== '.');
}

/** The names of distributions, in lower case. */
export function namesOf({ lines }: Requirements): readonly string[] {
  return lines.flatMap((line) => /^\s*([a-z\d][\w.-]*)(?![\w.+:/-])/i.exec(line)?.[1]?.toLowerCase() ?? []);
}

/** A file of requirements, and those that it includes with -r and -c. */
export function includedFiles(first: string): readonly string[] {
  const files = new Set([first]);
  for (const file of files)
    for (const line of linesOf(file)) {
      const name = /^(?:-[rc]|--requirement|--constraint)[ =]*(\S+)/.exec(line)?.[1];
      if (name !== undefined) files.add(resolve(dirname(file), name));
    }
  return [...files];
}

/** Without packages that are locked in several versions, each for another Python. */
function poetryVersions(directory: string): readonly string[] {
  const packages = at(read(directory, 'poetry.lock'), 'package');
  const versions = new Map<unknown, unknown[]>();
  for (const one of Array.isArray(packages) ? packages : [])
    versions.set(at(one, 'name'), [...(versions.get(at(one, 'name')) ?? []), at(one, 'version')]);
  return [...versions].flatMap(([name, all]) =>
    all.length === 1 ? `${String(name)}==${String(all[0])}` : [],
  );
}

function linesOf(file: string): readonly string[] {
  const text = existsSync(file) ? readSourceText(file) : '';
  return text.split('\n').flatMap((line) => line.replace(/(?:^|\s)#.*/s, '').trim() || []);
}

function read(directory: string, name: string): unknown {
  const file = join(directory, name);
  if (!existsSync(file)) return undefined;
  try {
    return name === 'Pipfile.lock' ? JSON.parse(readSourceText(file)) : parse(readSourceText(file));
  } catch (error) {
    throw invalidPath(`${file}: ${(error as Error).message.split('\n')[0]}`, 'correct it and deploy again');
  }
}

function at(value: unknown, ...keys: readonly string[]): unknown {
  return keys.reduce((outer, key) => (isMap(outer) ? outer[key] : undefined), value);
}

function tableAt(value: unknown, ...keys: readonly string[]): Readonly<Record<string, unknown>> {
  const found = at(value, ...keys);
  return isMap(found) ? found : {};
}
