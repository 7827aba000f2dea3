import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Keeper, quoted } from '../../../src/sandbox/jail/keeper.ts';
import { makeRoot } from '../../../src/sandbox/jail/root.ts';
import { temporaryDirectory } from '../../unit/sandbox/fixtures.ts';

const isAllowed = spawnSync('unshare', ['--mount', 'true']).status === 0;

test.runIf(isAllowed).each([
  ['is a link', 'link', 'link/program'],
  ['ends in a slash', 'tool/bin/', 'tool/lib/library'],
])('the root has the files of a directory on the PATH that %s', async (_how, entry, file) => {
  const host = temporaryDirectory();
  for (const folder of ['tool/bin', 'tool/lib', 'root']) mkdirSync(join(host, folder), { recursive: true });
  for (const name of ['tool/bin/program', 'tool/lib/library']) writeFileSync(join(host, name), 'here');
  symlinkSync('tool/bin', join(host, 'link'));
  const root = join(host, 'root');
  const keeper = new Keeper();
  try {
    await keeper.run(`mount -t tmpfs none ${quoted(root)}`);
    await keeper.run(makeRoot(root, { path: join(host, entry), resolvConf: '', callerHosts: '' }));
    expect(await keeper.run(`cat ${quoted(join(root, host, file))}`)).toBe('here');
  } finally {
    await keeper.close();
  }
});

test.runIf(isAllowed)('a file system that is mounted below a shared directory is read-only too', async () => {
  const host = temporaryDirectory();
  const [root, volume] = [join(host, 'root'), join(host, 'tools/a volume')];
  for (const folder of [root, volume]) mkdirSync(folder, { recursive: true });
  const keeper = new Keeper();
  try {
    await keeper.run(`mount -t tmpfs none ${quoted(root)} && mount -t tmpfs none ${quoted(volume)}`);
    await keeper.run(makeRoot(root, { path: join(host, 'tools'), resolvConf: '', callerHosts: '' }));
    await expect(keeper.run(`touch ${quoted(join(root, volume, 'new'))}`)).rejects.toThrow('Read-only');
    await keeper.run(`touch ${quoted(join(volume, 'new'))}`);
  } finally {
    await keeper.close();
  }
});
