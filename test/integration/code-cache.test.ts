/**
 * The compiled code of the bundles. V8 silently compiles again if it does not fit, and then the file is
 * written again.
 */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { Script } from 'node:vm';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { CodeCache } from '../../src/bin/code-cache.ts';
import { roleFlags } from '../../src/os/role-flags.ts';

const SOURCE = Buffer.from('1 + 1');
const CODE = new Script(SOURCE.toString()).createCachedData();
const isRoot = process.geteuid?.() === 0;

let home = '';
let directory = '';

beforeEach(() => {
  home = fs.mkdtempSync(join(tmpdir(), 'baton-code-'));
  directory = join(home, 'baton-code');
  vi.stubEnv('CACHE_DIRECTORY', home);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    fs.rmSync(home, { recursive: true });
  });
});

const files = (): string[] => fs.readdirSync(directory).map((name) => join(directory, name));

function stored(): { readonly cache: CodeCache; readonly file: string } {
  const cache = new CodeCache('bundle', SOURCE);
  cache.write(() => CODE);
  expect(cache.read()).toEqual(CODE);
  return { cache, file: files()[0] ?? '' };
}

it('a process stores its code at the first start, and uses it at the next', () => {
  const program = join(packageRoot(), 'dist/src/bin/baton.js');
  const start = (): Readonly<Record<string, number>> => {
    const argv = [
      '--no-warnings',
      ...roleFlags('data-plane'),
      program,
      'data-plane',
      '--config',
      join(home, 'missing.yaml'),
    ];
    expect(spawnSync(process.execPath, argv, { encoding: 'utf8' }).stderr).toContain('missing.yaml');
    return Object.fromEntries(files().map((file) => [file, fs.statSync(file).mtimeMs]));
  };
  const first = start();
  expect(Object.keys(first)).toEqual([
    expect.stringContaining(`data-plane.${process.version}`),
    expect.stringContaining(`role-line.${process.version}`),
  ]);
  expect(start()).toEqual(first);
});

/** Runs a command without a cluster. @returns its exit code, and the modules of Node that it has loaded */
function baton(...args: string[]): { readonly status: number | null; readonly modules: readonly string[] } {
  const list = join(home, 'list.cjs');
  fs.writeFileSync(
    list,
    `process.on('exit', () => require('fs').writeSync(3, process.moduleLoadList.join()));`,
  );
  const argv = ['--require', list, join(packageRoot(), 'dist/src/bin/baton.js'), ...args];
  const env = { CACHE_DIRECTORY: home, HOME: home };
  const { status, output } = spawnSync(process.execPath, argv, {
    cwd: home,
    env,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  return { status, modules: String(output[3]).replaceAll('NativeModule ', '').split(',') };
}

it('a command stores its own code after its first success, and uses it from then on', () => {
  const own = (): [string, number][] =>
    files()
      .filter((file) => basename(file).startsWith('command-line+'))
      .map((file) => [basename(file), fs.statSync(file).mtimeMs]);
  expect(baton('context', 'use', 'missing').status).not.toBe(0);
  expect(own()).toEqual([]);
  expect(baton('--json', 'context', 'list').status).toBe(0);
  const first = own();
  expect(first).toEqual([[expect.stringMatching(/^command-line\+context\./), expect.any(Number)]]);
  baton('context', 'list');
  expect(own()).toEqual(first);
});

it('the version is printed without a network client', () => {
  const { status, modules } = baton('--dir', home, '-V');
  expect(status).toBe(0);
  expect(modules).toContain('vm');
  expect(modules.filter((name) => ['http2', 'tls', 'crypto'].includes(name))).toEqual([]);
});

it('with an empty HOME, a command stores no code in the working directory', () => {
  const program = join(packageRoot(), 'dist/src/bin/baton.js');
  const { status } = spawnSync(process.execPath, [program, '--version'], { cwd: home, env: { HOME: '' } });
  expect(status).toBe(0);
  expect(fs.readdirSync(home)).toEqual([]);
});

it('only its user can read and write it', () => {
  const { file } = stored();
  expect([directory, file].map((path) => fs.statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
});

it('another source of the same length does not get the code', () => {
  stored();
  expect(new CodeCache('bundle', Buffer.from('1 + 2')).read()).toBeUndefined();
});

it.each<[string, (file: string) => void]>([
  ['is empty', (file) => fs.truncateSync(file)],
  ['is cut off', (file) => fs.truncateSync(file, CODE.length)],
  ['has a changed byte', (file) => fs.writeFileSync(file, fs.readFileSync(file).fill('?', 9, 10))],
  ['others can write', (file) => fs.chmodSync(file, 0o620)],
])('a file that %s is ignored, and replaced', (_fault, spoil) => {
  const { cache, file } = stored();
  spoil(file);
  expect(cache.read()).toBeUndefined();
  stored();
});

it('a directory that others can write is neither read nor written', () => {
  const { cache, file } = stored();
  fs.chmodSync(directory, 0o777);
  expect(cache.read()).toBeUndefined();
  new CodeCache('other', SOURCE).write(() => CODE);
  expect(files()).toEqual([file]);
});

it.runIf(isRoot)('root neither runs the file of another user, nor writes into that user’s home', () => {
  const { cache, file } = stored();
  fs.chownSync(file, 1_000, 1_000);
  expect(cache.read()).toBeUndefined();
  fs.rmSync(directory, { recursive: true });
  fs.chownSync(home, 1_000, 1_000);
  cache.write(() => CODE);
  expect(fs.readdirSync(home)).toEqual([]);
});

it('a directory that cannot be created is no error', () => {
  fs.writeFileSync(directory, '');
  const cache = new CodeCache('bundle', SOURCE);
  cache.write(() => CODE);
  expect(cache.read()).toBeUndefined();
});

it('a bundle keeps six files, however often it changes', () => {
  for (let build = 0; build < 20; build++) new CodeCache('bundle', Buffer.from(`${build}`)).write(() => CODE);
  expect(files()).toHaveLength(6);
});

it('the uses of a bundle keep 24 files together, and do not displace its common file', () => {
  const { cache } = stored();
  for (let use = 0; use < 30; use++) new CodeCache('bundle', SOURCE, `use-${use}`).write(() => CODE);
  expect(files()).toHaveLength(1 + 24);
  expect(cache.read()).toEqual(CODE);
});
