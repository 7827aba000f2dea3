/** A reader who opens a folder of src can see its parts. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));

const entriesOf = (folder: string) => readdirSync(join(root, folder), { withFileTypes: true });

const subfoldersOf = (folder: string): string[] =>
  entriesOf(folder).flatMap((entry) => (entry.isDirectory() ? `${folder}/${entry.name}` : []));

const treeOf = (folder: string): string[] => [folder, ...subfoldersOf(folder).flatMap(treeOf)];

function hasSummary(folder: string): boolean {
  const path = join(root, folder, 'README.md');
  return existsSync(path) && /^(.+\n){1,2}$/.test(readFileSync(path, 'utf8'));
}

test('each folder directly under src and src/core has a README.md of one or two lines', () => {
  const folders = ['src', 'src/core'].flatMap(subfoldersOf);
  expect(folders).toContain('src/core/leader');
  expect(folders.filter((folder) => !hasSummary(folder))).toEqual([]);
});

test('no folder of src has over 40 files', () => {
  const folders = treeOf('src');
  expect(folders).toContain('src/core/leader/capacity');
  const crowded = folders.filter((folder) => entriesOf(folder).filter((entry) => entry.isFile()).length > 40);
  expect(crowded, 'group the files by subject, in subfolders').toEqual([]);
});
