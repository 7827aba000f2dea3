/**
 * The version of this installation: that of package.json, and the commit that the build recorded
 * ({@link ./record-commit.ts}).
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Relative to the package's root. */
export const COMMIT_FILE = 'dist/commit';

/** `0.4.0+g1a2b3c4`, or `0.4.0` if the commit is unknown. */
export function batonVersion(root: string = installationRoot()): string {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };
  const commit = join(root, COMMIT_FILE);
  return existsSync(commit) ? `${version}+g${readFileSync(commit, 'utf8').trim()}` : version;
}

function installationRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, 'package.json'))) directory = dirname(directory);
  return directory;
}
