/** What is not packaged: `.git`, a local cluster's directory with its data and secrets, and what `.batonignore` names. */
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import ignore from 'ignore';
import { CLUSTER_FILE } from '../config/cluster.ts';
import { readTextFile } from '../config/text.ts';

const IGNORE_FILE = '.batonignore';

/** @param path relative to the packaged directory */
export type Ignored = (path: string, isDirectory: boolean) => boolean;

/** The rules are those of .gitignore: https://git-scm.com/docs/gitignore#_pattern_format */
export function ignoredBy(directory: string): Ignored {
  const file = join(directory, IGNORE_FILE);
  if (!existsSync(file)) return () => false;
  const rules = ignore().add(readTextFile(file));
  return (path, isDirectory) => rules.ignores(isDirectory ? `${path}/` : path);
}

export function isLeftOut(path: string): boolean {
  return basename(path) === '.git' || holdsCluster(path);
}

/** Whether the path or one of its parents is left out. Parents that also contain `root` are not checked. */
export function isWithinLeftOut(path: string, root: string): boolean {
  for (let at = path; !contains(at, root); at = dirname(at)) if (isLeftOut(at)) return true;
  return false;
}

/** A file of this name counts as a cluster's if it has tokens or cannot be read. */
export function holdsCluster(directory: string): boolean {
  const file = join(directory, CLUSTER_FILE);
  if (!existsSync(file)) return false;
  try {
    const content: unknown = JSON.parse(readFileSync(file, 'utf8'));
    return typeof content === 'object' && content !== null && 'tokens' in content;
  } catch {
    return true;
  }
}

/** Both paths are absolute. A directory contains itself. */
export function contains(directory: string, path: string): boolean {
  return path === directory || path.startsWith(directory.endsWith(sep) ? directory : directory + sep);
}
