/** Reads the files of /proc and /sys. */
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** Empty: there is no such file. */
export function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

/**
 * Each ancestor of a cgroup can have a limit. Inside a container the path may be the host's, and only the
 * root exists.
 */
export function pathsUpFrom(path: string | undefined): readonly string[] {
  if (path === undefined) return [];
  return path === dirname(path) ? [path] : [path, ...pathsUpFrom(dirname(path))];
}
