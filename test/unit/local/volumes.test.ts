/** `baton volume add` and `remove`, on the files of one machine. */
import { existsSync, renameSync, rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { addVolume, localSite, removeVolume } from '../../../cluster/volumes.ts';
import { Folder } from '../cli/folder.ts';

function withVolume() {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  const site = localSite(folder.at('cluster'), []);
  return { folder, site, id: addVolume(site, 'db', folder.at('disk'), ['shop']).id };
}

it('data keeps its id when it is moved, removed and added again', () => {
  const { folder, site, id } = withVolume();
  renameSync(folder.at('disk'), folder.at('larger'));
  expect(addVolume(site, 'db', folder.at('larger'), ['blog'])).toMatchObject({ id, for: ['shop', 'blog'] });
  expect(addVolume(site, 'db', removeVolume(site, 'db').path, ['blog'])).toMatchObject({ id, for: ['blog'] });
});

it('a repeated command does not take a missing disk for a new volume', () => {
  const { folder, site } = withVolume();
  rmSync(folder.at('disk'), { recursive: true });
  expect(() => addVolume(site, 'db', undefined, ['shop'])).toThrow('does not have its marker');
  expect(existsSync(folder.at('disk'))).toBe(false);
});

it.each([
  ['disk/inner', 'overlaps another volume'],
  ['cluster/w1/state', 'overlaps baton’s own files'],
  ['.', 'overlaps baton’s own files'],
])('refuses the directory %s', (path, message) => {
  const { folder, site } = withVolume();
  expect(() => addVolume(site, 'other', folder.at(path), ['shop'])).toThrow(message);
});
