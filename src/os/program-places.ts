/** The directories that this machine's programs need. Jails show only these. */
import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, isAbsolute, join, resolve } from 'node:path';
import { namesIn } from './machine.ts';

/** Where distributions keep programs and their libraries. */
const SYSTEM = ['/usr', '/bin', '/sbin', '/lib', '/lib32', '/lib64', '/libx32', '/nix/store', '/gnu/store'];
/** Version managers keep what the programs on a PATH need beside the directory on it. */
const BESIDE_PROGRAMS = ['lib', 'lib64', 'libexec', 'share', 'versions', 'version', 'plugins'];
const PROGRAMS = /^(?:bin|sbin|shims)$/;
const PYTHON = /^python3(?:\.\d+)?$/;
/** A build of conda has its own time zones and certificate authorities. The rest of `ssl` may hold keys. */
const OF_PYTHON = ['bin', 'lib', 'share/zoneinfo', 'ssl/cert.pem', 'ssl/certs'];

/** @param path a value of PATH */
export function programPlaces(path: string): readonly string[] {
  const folders = path
    .split(delimiter)
    .filter(isAbsolute)
    .map((folder) => resolve(folder));
  const own = folders.filter((folder) => !isOfSystem(folder));
  const pythons = folders.flatMap(linkedPythons).filter((prefix) => !isOfSystem(prefix));
  return [
    ...SYSTEM,
    ...own.flatMap(programsAt),
    ...pythons.flatMap((prefix) => OF_PYTHON.map((name) => join(prefix, name))),
  ];
}

/**
 * A worker reports each Python on its PATH, so jails must be able to run it, also if it is a link into an
 * installation elsewhere. uv makes such links, and pyenv accepts them as versions.
 * @returns the roots of those installations
 */
function linkedPythons(folder: string): readonly string[] {
  const programs = namesIn(folder).filter((name) => PYTHON.test(name));
  const versions = join(dirname(folder), 'versions');
  const managed = basename(folder) === 'shims' ? namesIn(versions) : [];
  return [
    ...programs.flatMap((name) => targetsOf(join(folder, name))).map((program) => resolve(program, '../..')),
    ...managed.flatMap((name) => targetsOf(join(versions, name))),
  ].filter(hasStandardLibrary);
}

/** A virtual environment or a person's `bin` has none, and may hold private files. */
function hasStandardLibrary(prefix: string): boolean {
  const libraries = join(prefix, 'lib');
  return namesIn(libraries).some((name) => PYTHON.test(name) && existsSync(join(libraries, name, 'os.py')));
}

/** Each step of a chain of links. One that is broken or circular has none. */
function targetsOf(path: string): readonly string[] {
  if (!existsSync(path) || !lstatSync(path).isSymbolicLink()) return [];
  const target = resolve(dirname(path), readlinkSync(path));
  return [target, ...targetsOf(target)];
}

export function isOfSystem(folder: string): boolean {
  return SYSTEM.some((place) => folder === place || folder.startsWith(`${place}/`));
}

function programsAt(folder: string): readonly string[] {
  const above = dirname(folder);
  // In a home, `share` has a person's data.
  const isPersonal = above === homedir() || above.endsWith('/.local');
  const beside = BESIDE_PROGRAMS.filter((name) => !isPersonal || name !== 'share');
  return PROGRAMS.test(folder.slice(above.length + 1))
    ? [folder, ...beside.map((name) => join(above, name)), join(above, 'bin')]
    : [folder];
}
