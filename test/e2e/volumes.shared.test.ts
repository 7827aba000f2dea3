/** A function keeps its files in volumes. volume-runtimes.long.test.ts has the details under each runtime. */
import { readFileSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { Folder } from '../unit/cli/folder.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();
const folder = new Folder();
afterAll(() => folder.remove());

it('release commands, sandboxes and runs share a volume, which outlasts the function', async () => {
  folder.write({
    'diary/notes/log': 'deployed\n',
    'diary/server.cjs': `require('fs').appendFileSync('notes/log', 'server\\n');
      require('http').createServer((_, response) => response.end()).listen(process.env.PORT);`,
  });
  const deploy = (...flags: string[]) =>
    cluster.run(
      'deploy',
      folder.at('diary'),
      '--volume',
      'notes:notes',
      ...flags,
      '--',
      'node',
      'server.cjs',
    );
  expect((await deploy()).stderr).toContain('baton volume add notes --for diary');
  await cluster.json('volume', 'add', 'notes', folder.at('disk'), '--for', 'diary*');
  expect(await deploy('--release', 'echo release >> notes/log')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('depends on one host'),
  });
  expect(await deploy('--preview', 'one')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('temporary directory'),
  });
  const log = 'deployed\nrelease\nserver\n';
  expect((await cluster.run('run', 'diary', '--', 'cat notes/log')).stdout).toBe(log);
  expect((await cluster.run('volume', 'list')).stdout).toMatch(/notes .*\d[MGT]i +diary\* +diary .* offered/);
  for (const name of ['diary--one', 'diary']) await cluster.json('delete', name);
  expect((await cluster.run('volume', 'remove', 'notes')).stdout).toContain(folder.at('disk'));
  expect(readFileSync(folder.at('disk/log'), 'utf8')).toBe(log);
});
