/** `baton volume add` and `remove`, on the files of one machine. */
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import {
  addVolume,
  localSite,
  ownVolumes,
  relocateVolumes,
  removeVolume,
} from '../../../src/hosting/volumes.ts';
import { loadVolumesFile } from '../../../src/config/volumes.ts';
import { whileEditing } from '../../../src/hosting/lock.ts';
import { Folder } from '../cli/folder.ts';

async function withVolume() {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  const site = localSite(folder.at('cluster'), []);
  return { folder, site, id: (await addVolume(site, 'db', folder.at('disk'), ['shop'])).id };
}

it('data keeps its id when it is moved, removed and added again', async () => {
  const { folder, site, id } = await withVolume();
  renameSync(folder.at('disk'), folder.at('larger'));
  expect(await addVolume(site, 'db', folder.at('larger'), ['blog'])).toMatchObject({
    id,
    for: ['shop', 'blog'],
  });
  expect(await addVolume(site, 'db', (await removeVolume(site, 'db')).path, ['blog'])).toMatchObject({
    id,
    for: ['blog'],
  });
});

it('a repeated command does not take a missing disk for a new volume', async () => {
  const { folder, site } = await withVolume();
  rmSync(folder.at('disk'), { recursive: true });
  await expect(addVolume(site, 'db', undefined, ['shop'])).rejects.toThrow('does not have its marker');
  expect(existsSync(folder.at('disk'))).toBe(false);
});

it.each([
  ['disk/inner', 'overlaps another volume'],
  ['cluster/w1/state', 'overlaps baton’s own files'],
  ['.', 'overlaps baton’s own files'],
])('refuses the directory %s', async (path, message) => {
  const { folder, site } = await withVolume();
  await expect(addVolume(site, 'other', folder.at(path), ['shop'])).rejects.toThrow(message);
});

it('reports files that will change their owner, and the directory that is replaced', async () => {
  const { folder, site } = await withVolume();
  cpSync(folder.at('disk'), folder.at('larger'), { recursive: true });
  folder.write({ 'larger/notes': 'old' });
  const add = () => addVolume(site, 'db', folder.at('larger'), ['shop']);
  expect(await add()).toMatchObject({ hasFiles: true, previous: expect.stringMatching(/disk$/) });
  expect(await add()).toMatchObject({ hasFiles: false, previous: undefined });
});

it.each([
  ['was started since', true],
  ['is of release 0.8', false],
])('the copy of a local cluster that %s uses its own volumes', async (_how, hasRecord) => {
  const { folder, site } = await withVolume();
  mkdirSync(site.home, { recursive: true });
  await addVolume(site, 'own', undefined, ['shop']);
  if (hasRecord) await relocateVolumes(folder.at('cluster'));
  cpSync(folder.at('cluster'), folder.at('copy'), { recursive: true });
  await relocateVolumes(folder.at('copy'));
  const copy = localSite(folder.at('copy'), []);
  expect((await removeVolume(copy, 'own')).path).toMatch(/copy\/volumes\/own$/);
  expect((await removeVolume(copy, 'db')).path).toMatch(/disk$/);
  expect(ownVolumes(folder.at('copy'))).toEqual(['own']);
});

it('each edit waits for another command, which cannot undo it then', async () => {
  const { folder, site } = await withVolume();
  const edits = await whileEditing(site.file, () => {
    const read = readFileSync(site.file);
    const begun = [
      addVolume(site, 'media', undefined, ['shop']),
      removeVolume(site, 'db'),
      relocateVolumes(folder.at('cluster')),
    ];
    expect(existsSync(folder.at('cluster/volumes.home'))).toBe(false);
    writeFileSync(site.file, read);
    return begun;
  });
  await Promise.all(edits);
  expect(Object.keys(loadVolumesFile(site.file))).toEqual(['media']);
});
