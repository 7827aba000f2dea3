/**
 * The first step of `npm run demo` and `npm test`, in a checkout whose only package brings the two programs.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { packageRoot } from '../../../src/hosting/package-root.ts';
import { Folder } from '../cli/folder.ts';

const SCRIPT = 'cluster/prepare-checkout.js';
const bin = { tsc: 'tool.js', vitest: 'tool.js' };
const devDependencies = { tools: 'file:tools' };
let folder: Folder;

beforeEach(() => {
  folder = new Folder();
  const packages = {
    '': { devDependencies },
    'node_modules/tools': { resolved: 'tools', link: true },
    tools: { version: '1.0.0', dev: true, bin },
  };
  folder.write({
    'package.json': JSON.stringify({ type: 'module', devDependencies }),
    'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages }),
    'tools/package.json': JSON.stringify({ name: 'tools', version: '1.0.0', bin }),
    'tools/tool.js': '',
  });
  cpSync(join(packageRoot(), SCRIPT), folder.at(SCRIPT));
});
afterEach(() => folder.remove());

function run(file: string, node = process.versions.node, env = {}) {
  folder.write({
    'version.cjs': `Object.defineProperty(process.versions, 'node', { value: '${node}' });`,
  });
  return spawnSync(process.execPath, ['--require', folder.at('version.cjs'), file], {
    cwd: folder.path,
    env: { PATH: process.env['PATH'], HOME: folder.path, npm_config_offline: 'true', ...env },
    encoding: 'utf8',
  });
}

it('installs the packages once, also for production, and leaves standard output to the command', () => {
  expect(run(SCRIPT, undefined, { NODE_ENV: 'production' })).toMatchObject({
    status: 0,
    stdout: '',
    stderr: expect.stringContaining('installing the packages'),
  });
  expect(existsSync(folder.at('node_modules/.bin/tsc'))).toBe(true);
  folder.write({ 'package-lock.json': 'changed since' });
  expect(run(SCRIPT)).toMatchObject({ status: 0, stderr: '' });
});

it('fails if the installation fails', () => {
  folder.write({ 'package-lock.json': 'broken' });
  expect(run(SCRIPT)).toMatchObject({ status: 1, stderr: expect.stringContaining('could not be installed') });
});

it.for([
  ['20.19.0', 'refused in one line'],
  ['25.9.0', 'refused in one line'],
  ['26.0.0', 'accepted'],
  ['28.1.0', 'accepted'],
])('Node %s is %s, by the checkout and by the command line', ([node, verdict]) => {
  folder.write({
    'node_modules/.bin/tsc': '',
    'node_modules/.bin/vitest': '',
    'node-version.js': readFileSync(join(packageRoot(), 'src/bin/node-version.ts'), 'utf8'),
  });
  const refused = { status: 1, stderr: expect.stringMatching(/^baton: .*install Node 26 or later.*\n$/) };
  const expected = verdict === 'accepted' ? { status: 0, stderr: '' } : refused;
  expect(run(SCRIPT, node)).toMatchObject(expected);
  expect(run('node-version.js', node)).toMatchObject(expected);
});
