/** Identifies the code that a result was measured with. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { packageRoot } from '../src/hosting/package-root.ts';

/** Folders and files in which a new file can change a run's result. */
const SOURCES = [
  ...['src', 'cluster', 'chaos', 'test', 'bench', 'dashboard', 'deploy', 'proto', 'examples'],
  ...['package.json', 'package-lock.json', 'tsconfig.json'],
];
/**
 * All files but those that no resumable run executes. Tests do run benchmarks, and the commands of the guides
 * and the README.
 */
const EXECUTED = [
  ':(top)',
  ...['docs/internals', 'ARCHITECTURE.md', 'CHANGELOG.md', 'CONTRIBUTING.md'].map(
    (path) => `:(top,exclude)${path}`,
  ),
];

const COMMIT = /^[0-9a-f]{7,64}$/;
const CONTENT = /-[0-9a-f]{12}$/;

/**
 * "abc1234"; uncommitted code is identified by its content: "abc1234-dirty-1f2e3d4c5b6a", or
 * "unknown-1f2e3d4c5b6a" where there is no checkout.
 */
export function describeCommit(root: string = packageRoot()): string {
  try {
    const commit = git('-C', root, 'describe', '--always', '--exclude', '*').trim();
    const changed = git('-C', root, 'diff', '--name-only', '--no-renames', '-z', 'HEAD', '--', ...EXECUTED);
    const added = git('-C', root, 'ls-files', '--others', '--exclude-standard', '-z', '--', ...SOURCES);
    const files = `${changed}${added}`.split('\0').slice(0, -1);
    return files.length === 0 ? commit : `${commit}-dirty-${digestOfFiles(root, files)}`;
  } catch {
    // There is no checkout, or no git.
    return `unknown-${digestOf(root)}`;
  }
}

/** A hash of the sources, which needs no git. */
export function digestOf(root: string = packageRoot()): string {
  const files = SOURCES.flatMap((source) => filesBelow(join(root, source)));
  return digestOfFiles(
    root,
    files.map((file) => relative(root, file)),
  );
}

/** @param files relative to `root`. One that was deleted counts by its name */
function digestOfFiles(root: string, files: readonly string[]): string {
  const hash = createHash('sha256');
  for (const file of files.toSorted()) {
    hash.update(`${file}\0`);
    if (statSync(join(root, file), { throwIfNoEntry: false })?.isFile() === true)
      hash.update(readFileSync(join(root, file))).update('\0');
  }
  return hash.digest('hex').slice(0, 12);
}

function filesBelow(path: string): string[] {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory() !== true) return found === undefined ? [] : [path];
  return readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

/** Cached, because it is asked for each row of a file. */
const known = new Map<string, boolean>();

/**
 * True if two results are of the same code: the same content, one commit, or two commits of this checkout
 * that differ only in files that no run executes.
 */
export function isSameCode(one: string, other: string, checkout: string = '.'): boolean {
  if (one === other) return COMMIT.test(one) || CONTENT.test(one);
  if (!COMMIT.test(one) || !COMMIT.test(other)) return false;
  const pair = [checkout, one, other].join('\n');
  let same = known.get(pair);
  if (same === undefined) known.set(pair, (same = hasSameFiles(one, other, checkout)));
  return same;
}

/** False for the description of uncommitted code. */
export function isCommit(described: string): boolean {
  return COMMIT.test(described);
}

function hasSameFiles(one: string, other: string, checkout: string): boolean {
  try {
    git('-C', checkout, 'diff', '--quiet', '--end-of-options', one, other, '--', ...EXECUTED);
    return true;
  } catch {
    // They differ, or this checkout lacks one of them.
    return false;
  }
}

function git(...args: string[]): string {
  return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
}
