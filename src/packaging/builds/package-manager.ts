/** Chooses the package manager of a Node project, in a version that reads its lock file. */
import { join } from 'node:path';
import { detect } from 'package-manager-detector/detect';
import { isOnPath } from '../../os/machine.ts';
import { manifestOf } from '../node/installed-packages.ts';
import { headOf, statOf } from '../files/source.ts';

interface Row {
  readonly program: string;
  /** The package that has the program, and its usual major version. */
  readonly package: string;
  readonly major: number;
  readonly locks: readonly string[];
  readonly locked: readonly string[];
  readonly unlocked: readonly string[];
  /** The older major version that the beginning of a lock file needs. */
  readonly majorOf?: (head: string) => number | undefined;
}

export interface Manager extends Pick<Row, 'program' | 'locks'> {
  /** The command that starts it. */
  readonly tool: readonly string[];
  /** The name of the project's lock file. */
  readonly lock: string | undefined;
  /** The arguments that install. */
  readonly install: readonly string[];
}

const NPM_FLAGS = ['--no-audit', '--no-fund'];
const FROZEN = { locked: ['install', '--frozen-lockfile'], unlocked: ['install'] };
const NPM: Row = {
  ...{ program: 'npm', package: 'npm', major: 11, locks: ['package-lock.json', 'npm-shrinkwrap.json'] },
  ...{ locked: ['ci', ...NPM_FLAGS], unlocked: ['install', ...NPM_FLAGS] },
};
const PNPM: Row = {
  ...{ program: 'pnpm', package: 'pnpm', major: 10, locks: ['pnpm-lock.yaml'], ...FROZEN },
  majorOf: (head) => ({ 5: 7, 6: 8 })[Number(/^lockfileVersion: ['"]?(\d+)/m.exec(head)?.[1])],
};
const BERRY: Row = {
  ...{ program: 'yarn', package: '@yarnpkg/cli-dist', major: 4, locks: ['yarn.lock'] },
  ...{ locked: ['install', '--immutable'], unlocked: ['install', '--no-immutable'] },
  majorOf: (head) => ({ 4: 2, 5: 3, 6: 3 })[Number(/^__metadata:\s+version: (\d+)/m.exec(head)?.[1])],
};
const ROWS: Readonly<Record<string, Row>> = {
  pnpm: PNPM,
  'pnpm@6': PNPM,
  yarn: { program: 'yarn', package: 'yarn', major: 1, locks: ['yarn.lock'], ...FROZEN },
  'yarn@berry': BERRY,
  bun: { program: 'bun', package: 'bun', major: 1, locks: ['bun.lock', 'bun.lockb'], ...FROZEN },
};

/** A manager that this machine lacks, or of which the project needs a certain version, is run from the npm registry. */
export async function managerOf(root: string): Promise<Manager> {
  const detected = ROWS[(await detect({ cwd: root, stopDir: root }))?.agent ?? ''] ?? NPM;
  const { program, locks } = detected;
  const lock = locks.find((name) => statOf(join(root, name))?.isFile());
  const head = lock === undefined ? '' : headOf(join(root, lock));
  const row = program === 'yarn' && head.includes('__metadata') ? BERRY : detected;
  const named = /@(\d+\.\d+\.\d+)(?:\+|$)/.exec(manifestOf(root).packageManager ?? '')?.[1];
  const version = named ?? row.majorOf?.(head);
  // The program named yarn may be of either generation.
  const isOwn = row === NPM || (version === undefined && row !== BERRY && isOnPath(program));
  const fetched = [
    'npx',
    '--yes',
    '--prefer-offline',
    `--package=${row.package}@${version ?? row.major}`,
    '--',
  ];
  return {
    ...{ program, locks, lock, install: lock === undefined ? row.unlocked : row.locked },
    tool: isOwn ? [program] : [...fetched, program],
  };
}
