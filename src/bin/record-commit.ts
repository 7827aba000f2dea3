/**
 * A step of every build: writes the commit of the sources to a file, so that the program needs no git to
 * report its version.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { COMMIT_FILE } from './version.ts';

/**
 * `git archive` writes the commit into this file (.gitattributes). npm installs a git URL of a known host
 * from such an archive.
 */
const ARCHIVED_FILE = '.archived-commit';

export function recordCommit(root: string): void {
  const path = join(root, COMMIT_FILE);
  const commit = archivedCommit(root) ?? checkedOutCommit(root);
  if (commit === undefined) rmSync(path, { force: true });
  else if (shortCommitIn(path) !== commit) writeFileSync(path, `${commit}\n`);
}

function archivedCommit(root: string): string | undefined {
  return shortCommitIn(join(root, ARCHIVED_FILE));
}

function checkedOutCommit(root: string): string | undefined {
  // Without --git-dir, git would search the parent directories and might find another project's repository.
  const args = ['--git-dir', join(root, '.git'), 'rev-parse', '--verify', 'HEAD'];
  const { status, stdout } = spawnSync('git', args, { encoding: 'utf8' });
  return status === 0 ? shortCommit(stdout) : undefined;
}

function shortCommitIn(path: string): string | undefined {
  return existsSync(path) ? shortCommit(readFileSync(path, 'utf8')) : undefined;
}

function shortCommit(text: string): string | undefined {
  return /^[0-9a-f]{7}/.exec(text)?.[0];
}
