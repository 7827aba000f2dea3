import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { FolderWatch } from '../../../src/dev/folder-watch.ts';
import { Folder } from '../cli/folder.ts';

const NEVER = new AbortController().signal;
const PATIENCE_MS = 10_000;
const PROBE = 'probe';
let folder: Folder;
let watch: FolderWatch;

/** The paths of the next changes. A new one has a plus. */
async function next(waitMs = PATIENCE_MS): Promise<readonly string[]> {
  const changes = await watch.changes(() => true, waitMs, NEVER);
  // The first event may be that of a temporary file.
  if (changes.length === 0 && waitMs === PATIENCE_MS) return next();
  return changes.map(({ path, isNew }) => `${isNew ? '+' : ''}${relative(folder.path, path)}`);
}

const write = (path: string): void => writeFileSync(folder.at(path), String(Math.random()));

/**
 * On macOS, a new watch may report earlier writes, and miss the first later ones (nodejs/node issues 54450
 * and 52601).
 */
async function follow(...folders: readonly string[]): Promise<void> {
  watch.follow('api', new Set(folders.map((path) => resolve(folder.path, path))), Infinity);
  do write(PROBE);
  while (!(await next(120)).includes(PROBE));
}

beforeEach(() => {
  folder = new Folder();
  folder.write({ 'entry.ts': '', 'lib/helper.ts': '', [PROBE]: '' });
  watch = new FolderWatch((error) => expect.unreachable(error.message));
});
afterEach(() => {
  watch.close();
  folder.remove();
});

it('reports a save of many writes as one change', async () => {
  await follow('.', 'lib');
  for (let n = 0; n < 20; n++) write('lib/helper.ts');
  expect(await next()).toEqual(['lib/helper.ts']);
});

it('tells a new file from one that an editor has replaced, and omits the temporary file', async () => {
  await follow('.');
  write('entry.ts.new');
  renameSync(folder.at('entry.ts.new'), folder.at('entry.ts'));
  write('other.ts');
  expect(await next()).toEqual(['entry.ts', '+other.ts']);
});

it('follows a folder that was deleted and created again', async () => {
  await follow('.', 'lib');
  rmSync(folder.at('lib'), { recursive: true });
  expect(await next()).toContain('lib');
  mkdirSync(folder.at('lib'));
  expect(await next()).toEqual(['+lib']);
  write('lib/helper.ts');
  expect(await next()).toEqual(['+lib/helper.ts']);
});

it('reports a change between the reading of a folder and its watch', async () => {
  const readMs = Date.now();
  write('lib/helper.ts');
  watch.follow('api', new Set([folder.at('lib')]), readMs);
  expect(await next(0)).toEqual(['+lib/helper.ts']);
});
