/** A release whose Node is a copy gets npm and npx. */
import { readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { bringInNpm } from '../../../src/hosting/host/releases/npm.ts';
import { binary, root, useRoot } from '../provision/machine.ts';
import { put, surroundings, type Fake } from './fixtures.ts';

useRoot();

/** The layout of Node's archives. */
function install(prefix: string, says = '10.9.0'): void {
  binary(join(prefix, 'bin/node'), '');
  put(join(prefix, 'lib/node_modules/npm/package.json'), '{"name":"npm"}');
  for (const name of ['npm', 'npx']) {
    binary(join(prefix, `lib/node_modules/npm/bin/${name}-cli.js`), says);
    symlinkSync(`../lib/node_modules/npm/bin/${name}-cli.js`, join(prefix, 'bin', name));
  }
}

async function programsAfter(at: Fake): Promise<readonly string[]> {
  binary(join(root, 'release/bin/node'), '');
  await bringInNpm(at, join(root, 'release'), [join(root, 'own/bin/node')]);
  return readdirSync(join(root, 'release/bin'));
}

it.each([
  ['the running Node', 'own'],
  ['the current release', 'opt/baton/current'],
  ['nvm in the home of the user of sudo', `ann/.nvm/versions/node/${process.version}`],
  ['the PATH', 'tools'],
])('copies those of %s', async (_, prefix) => {
  install(join(root, prefix));
  const at = surroundings({ env: { SUDO_HOME: join(root, 'ann'), PATH: join(root, 'tools/bin') } });
  expect(await programsAfter(at)).toEqual(['node', 'npm', 'npx']);
  rmSync(join(root, prefix), { recursive: true });
  expect(readFileSync(join(root, 'release/bin/npx'), 'utf8')).toBe('10.9.0');
  expect(at.lines).toEqual([]);
});

it('warns, and leaves no npm that does not run', async () => {
  install(join(root, 'own'), 'broken');
  const at = surroundings();
  expect(await programsAfter(at)).toEqual(['node']);
  expect(at.lines.at(-1)).toMatch(/^warning: functions on this host cannot run npm/);
});

it('rejects a download with another checksum', async () => {
  const downloads = { 'https://mirror.example/npm/-/npm-11.21.3.tgz': new Uint8Array(1) };
  const at = surroundings({ env: { npm_config_registry: 'https://mirror.example' }, downloads });
  expect(await programsAfter(at)).toEqual(['node']);
  expect(at.lines.at(-1)).toContain('does not match its pinned checksum');
});
