/**
 * The first step of `npm run demo` and `npm test`: checks the version of Node, and installs the packages if
 * the checkout has none. It runs before anything is compiled, so it is JavaScript, in a syntax that old
 * versions of Node can parse.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

/** npm links these after it has unpacked all packages, so an interrupted installation has none. */
const PROGRAMS = ['tsc', 'vitest'];

/** @param {string} line @returns {never} */
function fail(line) {
  process.stderr.write(`baton: ${line}\n`);
  process.exit(1);
}

function installPackages() {
  process.stderr.write('installing the packages with npm ci, and building; this takes about a minute …\n');
  // NODE_ENV=production would omit the tools. Standard output is left to the demo or the tests.
  const { error, status } = spawnSync('npm', ['ci', '--include=dev', '--no-audit', '--no-fund'], {
    cwd: ROOT,
    stdio: ['ignore', process.stderr, process.stderr],
  });
  if (error !== undefined) fail(`cannot run npm (${error.message}) — install npm, and repeat the command`);
  if (status !== 0) fail('the packages could not be installed — run npm ci to see the reason');
}

if (Number.parseInt(process.versions.node, 10) < 26)
  fail(`the demo and the tests cannot run on Node ${process.versions.node} — install Node 26 or later`);
if (!PROGRAMS.every((name) => existsSync(`${ROOT}node_modules/.bin/${name}`))) installPackages();
