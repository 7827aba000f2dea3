/** A git repository for a test. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** It uses none of the user's hooks and keys, and no repository that the environment names. */
const SETTINGS = [
  'user.name=a',
  'user.email=a@b.example',
  'core.hooksPath=/dev/null',
  'commit.gpgsign=false',
];

export interface Repository {
  readonly git: (...args: string[]) => string;
  /** Writes one file, and returns the commit that has it. */
  readonly commit: (file: string, text: string) => string;
}

export function repositoryIn(folder: string): Repository {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GIT_')));
  const settings = SETTINGS.flatMap((setting) => ['-c', setting]);
  const git = (...args: string[]): string =>
    execFileSync('git', ['-C', folder, ...settings, ...args], { encoding: 'utf8', env }).trim();
  const commit = (file: string, text: string): string => {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text);
    git('add', file);
    git('commit', '-qm', file);
    return git('rev-parse', '--short', 'HEAD');
  };
  git('init', '-q');
  return { git, commit };
}
