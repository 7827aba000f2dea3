/** Which changes in its directory restart a program that runs in place. */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ProgramFiles } from '../../../src/dev/in-place.ts';
import { Folder } from '../cli/folder.ts';

let folder: Folder;
let files: ProgramFiles;
const restarts = (isBroken = false): boolean =>
  files.hasChanged({ files: [], trees: [folder.path] }, isBroken);
let edits = 0;
/** The size changes too: a file's time has a resolution of milliseconds. */
const edit = (path: string): void => folder.write({ [path]: '.'.repeat(++edits) });

beforeEach(() => {
  folder = new Folder();
  folder.write({ '.venv/pyvenv.cfg': '', '.gitignore': 'state.json\ndist', '.batonignore': 'notes.md' });
  for (const path of [
    'main.py',
    'words.txt',
    'state.json',
    'notes.md',
    'shop.db',
    'uploads/a.png',
    'dist/a.js',
  ])
    edit(path);
  files = new ProgramFiles();
  restarts();
});
afterEach(() => folder.remove());

it.each([
  'main.py',
  'lib/new.py',
  'templates/new.html',
  'dist/a.js',
  'words.txt',
  '.venv/lib/python3.11/site-packages/redis-5.dist-info/METADATA',
])('a change of %s does, once', (path) => {
  edit(path);
  expect([restarts(), restarts()]).toEqual([true, false]);
});

it.each([
  'state.json',
  'notes.md',
  'shop.db',
  'uploads/a.png',
  'new.csv',
  '__pycache__/main.cpython-311.pyc',
])('a change of %s does not', (path) => {
  edit(path);
  expect(restarts()).toBe(false);
});

it('a deleted file does, and a new one if the last start failed', () => {
  rmSync(folder.at('words.txt'));
  expect(restarts()).toBe(true);
  edit('words.txt');
  expect(restarts(true)).toBe(true);
});

it('a file that the code writes or creates does not, also after later restarts', () => {
  folder.write({ 'main.py': 'open("words.txt", "a")\nDATABASE = "shop.json"' });
  for (const round of [1, 2]) {
    folder.write({ 'other.py': '#'.repeat(round) });
    expect(restarts()).toBe(true);
    for (const path of ['words.txt', 'shop.json']) edit(path);
    expect(restarts()).toBe(false);
  }
});

it('a file that each start writes causes no endless restarts', async () => {
  let starts = 0;
  do await files.whileStarting(() => Promise.resolve(edit('words.txt')));
  while (restarts() && ++starts < 10);
  expect(starts).toBe(3);
  expect(files.notices).toEqual([
    expect.stringMatching(/words\.txt is written by the program, so its changes cause no restart$/),
  ]);
});

it('a build in the command causes no endless restarts, and a later edit of its output still counts', async () => {
  let starts = 0;
  do await files.whileStarting(() => Promise.resolve(edit('dist/a.js')));
  while (restarts() && ++starts < 10);
  expect(starts).toBe(3);
  const editRestarts = (): boolean => {
    edit('dist/a.js');
    return restarts();
  };
  await expect.poll(editRestarts, { interval: 10 }).toBe(true);
  expect(files.notices).toEqual([]);
});

it('an installation in the command causes no endless restarts, and a later one by the user still counts', async () => {
  const install = (): Promise<number> => sleep(5).then(() => Date.now());
  const restarted: boolean[] = [];
  for (let n = 0; n < 4; n++) restarted.push(files.noteInstallation(await files.whileStarting(install)));
  expect(restarted).toEqual([true, true, false, false]);
  expect(files.noteInstallation(Date.now() + 60_000)).toBe(true);
});
