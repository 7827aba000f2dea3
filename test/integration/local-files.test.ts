/** The files of a new local cluster. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { hideFromGit, makeTopology, topologyDefaults, writeTopology } from '../../cluster/local/topology.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'baton-topology-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

it('are not staged by git, because they hold passwords', async () => {
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: folder, encoding: 'utf8' });
  writeFileSync(join(folder, 'index.ts'), '');
  git('init', '--quiet');
  hideFromGit(join(folder, '.baton'));
  writeTopology(join(folder, '.baton'), await makeTopology(topologyDefaults));
  git('add', '.');
  expect(git('ls-files')).toBe('index.ts\n');
});

it('hide nothing of a directory that has other files', () => {
  writeFileSync(join(folder, 'index.ts'), '');
  hideFromGit(folder);
  expect(existsSync(join(folder, '.gitignore'))).toBe(false);
});
