/** Identifies the code that a result was measured with. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { packageRoot } from '../src/hosting/package-root.ts';

/** The results of the long tests. Their runner writes it, which does not change the code. */
export const PASSES_FILE = 'test/release/passes.json';

/** Files that can change a run's result. */
const SOURCES = [
  ...['src', 'cluster', 'chaos', 'test', 'deploy', 'proto', 'examples'],
  ...['package.json', 'package-lock.json', 'tsconfig.json'],
];
/**
 * Files that no resumable run executes. Tests do run benchmarks, and the commands of the guides and the
 * README.
 */
const OTHERS = ['docs/internals', 'ARCHITECTURE.md', 'CHANGELOG.md', 'CONTRIBUTING.md', PASSES_FILE].map(
  (path) => `:(top,exclude)${path}`,
);

const COMMIT = /^[0-9a-f]{7,64}$/;
const CONTENT = /-[0-9a-f]{12}$/;

/**
 * "abc1234"; uncommitted code is identified by its content: "abc1234-dirty-1f2e3d4c5b6a", or
 * "unknown-1f2e3d4c5b6a" where there is no checkout.
 */
export function describeCommit(root: string = packageRoot()): string {
  let commit = 'unknown';
  try {
    commit = git('-C', root, 'describe', '--always', '--exclude', '*').trim();
    const paths = [':(top)', `:(top,exclude)${PASSES_FILE}`];
    if (git('-C', root, 'status', '--porcelain', '--untracked-files=no', '--', ...paths) !== '')
      commit += '-dirty';
  } catch {
    // There is no checkout, or no git.
  }
  return COMMIT.test(commit) ? commit : `${commit}-${digestOf(root)}`;
}

/** A hash of all files that can change a run's result. */
export function digestOf(root: string = packageRoot()): string {
  const hash = createHash('sha256');
  const files = SOURCES.flatMap((source) => filesBelow(join(root, source)));
  for (const file of files.filter((one) => !one.startsWith(join(root, PASSES_FILE))).sort())
    hash
      .update(`${relative(root, file)}\0`)
      .update(readFileSync(file))
      .update('\0');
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

/** Whether `commit` is `first`, HEAD or a commit between them. Uncommitted code is none of these. */
export function isBetween(first: string, commit: string, checkout: string): boolean {
  return isAncestor(first, commit, checkout) && isAncestor(commit, 'HEAD', checkout);
}

/** False for the description of uncommitted code. */
export function isCommit(described: string): boolean {
  return COMMIT.test(described);
}

/**
 * Such as "2 commits, 3 files changed, 10 insertions(+)", without files that no run executes. Empty: none, or
 * the commit is unknown here.
 */
export function changesSince(commit: string, checkout: string): string {
  if (!isAncestor(commit, 'HEAD', checkout)) return '';
  const range = [`${commit}..HEAD`, '--', ':(top)', ...OTHERS];
  const files = git('-C', checkout, 'diff', '--shortstat', ...range).trim();
  const commits = git('-C', checkout, 'rev-list', '--count', ...range).trim();
  return files === '' ? '' : `${commits} ${commits === '1' ? 'commit' : 'commits'}, ${files}`;
}

function isAncestor(earlier: string, later: string, checkout: string): boolean {
  try {
    git('-C', checkout, 'merge-base', '--is-ancestor', '--end-of-options', earlier, later);
    return true;
  } catch {
    // It is not, or this checkout lacks one of them.
    return false;
  }
}

function hasSameFiles(one: string, other: string, checkout: string): boolean {
  try {
    git('-C', checkout, 'diff', '--quiet', '--end-of-options', one, other, '--', ':(top)', ...OTHERS);
    return true;
  } catch {
    // They differ, or this checkout lacks one of them.
    return false;
  }
}

function git(...args: string[]): string {
  return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
}
