/** The directories that this machine's programs need. Jails show only these. */
import { homedir } from 'node:os';
import { delimiter, dirname, isAbsolute, join, resolve } from 'node:path';

/** Where distributions keep programs and their libraries. */
const SYSTEM = ['/usr', '/bin', '/sbin', '/lib', '/lib32', '/lib64', '/libx32', '/nix/store', '/gnu/store'];
/** Version managers keep what the programs on a PATH need beside the directory on it. */
const BESIDE_PROGRAMS = ['lib', 'lib64', 'libexec', 'share', 'versions', 'version', 'plugins'];
const PROGRAMS = /^(?:bin|sbin|shims)$/;

/** @param path a value of PATH */
export function programPlaces(path: string): readonly string[] {
  const own = path
    .split(delimiter)
    .filter(isAbsolute)
    .map((folder) => resolve(folder))
    .filter((folder) => !isOfSystem(folder));
  return [...SYSTEM, ...own.flatMap(programsAt)];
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
