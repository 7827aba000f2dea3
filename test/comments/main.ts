/** `npm run verify:comments` checks that comments in TypeScript and JavaScript keep to Prettier's width. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { resolveConfig } from 'prettier';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { wideComments } from './width.ts';

const SOURCES = ['*.ts', '*.tsx', '*.js', '*.mjs', '*.cjs'];
/** Generated files, the files of past releases, and files that users deploy as they are. */
const EXEMPT = [':!src/wire/gen', ':!test/fixtures/*/written/*', ':!examples'];

process.chdir(packageRoot());

const { printWidth = 80 } = (await resolveConfig('package.json')) ?? {};
const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...SOURCES, ...EXEMPT];
const paths = execFileSync('git', listing, { encoding: 'utf8' }).split('\0').filter(existsSync);
for (const path of paths)
  for (const line of wideComments(path, readFileSync(path, 'utf8'), printWidth)) {
    process.stderr.write(`${path}:${line}: this comment exceeds ${printWidth} columns — wrap it\n`);
    process.exitCode = 1;
  }
