/**
 * `npm run verify:python` checks Python files with ruff, for Python 3.8, and those in src and cluster also
 * with strict mypy. Its first run installs the versions in requirements.txt from PyPI into
 * ~/.cache/baton-tests, which needs Python 3.15 with `venv`.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { whileLocked } from '../../src/hosting/lock.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';

/** These files are older than the checks. Add none. */
const UNCHECKED = new Set([
  'examples/python/main.py',
  'src/runtime/python/baton_clones.py',
  'src/runtime/python/baton_hooks.py',
  'src/runtime/formats/lambda.py',
  'src/runtime/python/baton_servers.py',
]);
const REQUIREMENTS = 'test/python/requirements.txt';
const INSTALL_MS = 300_000;

process.chdir(packageRoot());

const succeeds = (program: string, args: readonly string[]): boolean =>
  spawnSync(program, args, { stdio: 'inherit' }).status === 0;

/** @returns the virtual environment; undefined if it cannot be installed */
async function installTools(): Promise<string | undefined> {
  const cache = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'baton-tests');
  // An environment works only with the interpreter that created it.
  const interpreter = spawnSync('python3', ['-c', 'import sys; print(sys.executable, sys.version)']);
  if (interpreter.status !== 0) return undefined;
  const key = createHash('sha256')
    .update(readFileSync(REQUIREMENTS))
    .update(interpreter.stdout)
    .digest('hex');
  const tools = join(cache, `python-${key.slice(0, 12)}`);
  const marker = join(tools, 'installed');
  const install = async (): Promise<void> => {
    const pip = ['install', '--quiet', '--disable-pip-version-check', '--no-deps', '--only-binary=:all:'];
    if (
      !existsSync(marker) &&
      succeeds('python3', ['-m', 'venv', '--clear', tools]) &&
      succeeds(join(tools, 'bin/pip'), [...pip, '--requirement', REQUIREMENTS])
    )
      writeFileSync(marker, '');
  };
  await whileLocked(`${tools}.lock`, install, INSTALL_MS);
  return existsSync(marker) ? tools : undefined;
}

async function passes(files: readonly string[]): Promise<boolean> {
  const tools = await installTools();
  if (tools === undefined) {
    process.stderr.write(
      'verify:python: cannot install ruff and mypy — they need Python 3.15 with venv, and PyPI\n',
    );
    return false;
  }
  const source = files.filter((file) => /^(src|cluster)\//.test(file));
  const ruff = ['check', '--quiet', '--no-cache', '--config', 'test/python/ruff.toml', ...files];
  const mypy = [
    '--no-error-summary',
    '--config-file',
    'test/python/mypy.ini',
    '--cache-dir',
    join(tools, 'mypy-cache'),
    ...source,
  ];
  const isLinted = succeeds(join(tools, 'bin/ruff'), ruff);
  const isTyped = source.length === 0 || succeeds(join(tools, 'bin/mypy'), mypy);
  return isLinted && isTyped;
}

const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '*.py'], {
  encoding: 'utf8',
});
const files = listed.split('\0').filter((file) => existsSync(file) && !UNCHECKED.has(file));
if (files.length > 0 && !(await passes(files))) process.exitCode = 1;
