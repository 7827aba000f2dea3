/** A worker's trees of artifacts that come in parts. */
import { execSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join, relative } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { FileArtifactStore } from '../../../src/adapters/artifact-file/artifact-file.ts';
import { explain } from '../../../src/lib/errors.ts';
import type { Digest } from '../../../src/lib/ids.ts';
import { ArtifactCache, type ArtifactCacheOptions } from '../../../src/sandbox/artifacts/artifact-cache.ts';
import { syncAndMark } from '../../../src/sandbox/artifacts/synced-mark.ts';
import { findInArtifact, layersOf } from '../../../src/sandbox/layers.ts';
import { Folder } from '../cli/folder.ts';
import { quiet } from '../system/quiet-logger.ts';
import { digestOf, Replicas, type Entry } from './archives.ts';

// The threads compile their sources first.
vi.setConfig({ testTimeout: 30_000 });

const LARGE = randomBytes(1_000_000);
let folder: Folder;
let replicas: Replicas;
let library: Digest;

beforeEach(() => {
  folder = new Folder();
  replicas = new Replicas();
  library = replicas.add(
    { path: 'lib/node_modules/large', content: LARGE, mode: 0o755, mtime: new Date(5_000) },
    { path: 'lib/data', content: 'shipped', mtime: new Date(5_000) },
    { path: 'lib/same', type: 'Link', linkpath: 'lib/data' },
    { path: 'bin/main', type: 'SymbolicLink', linkpath: '../lib/main' },
    { path: 'empty', type: 'Directory', mode: 0o700 },
  );
});
afterEach(async () => {
  await expect.poll(unfinished, { timeout: 10_000 }).toEqual([]);
  folder.remove();
});

const unfinished = () => fs.readdirSync(folder.at('unpacked')).filter((name) => name.startsWith('unpacking'));
const app = (content: string): Digest => replicas.add({ path: 'lib/main', content });
const text = (tree: string, path: string): string => fs.readFileSync(join(tree, path), 'utf8');
const idOf = (...parts: Digest[]): Digest => digestOf(parts.join());

function worker(options: ArtifactCacheOptions = {}) {
  const archives = new FileArtifactStore(folder.at('artifacts'));
  const cache = new ArtifactCache(folder.at('unpacked'), archives, replicas, options);
  const start = (...parts: Digest[]): Promise<string> => {
    replicas.fetched.length = 0;
    return cache.ensure(idOf(...parts), ['r1', 'r2'], { bytes: 0, parts, onProgress: () => undefined });
  };
  return { cache, start };
}

describe.each([
  ['with jails', true],
  ['without jails', false],
])('%s, a second revision', (_, isReadOnly) => {
  it('fetches only its new part, and outlives the first', async () => {
    const { cache, start } = worker({ isReadOnly });
    cache.onSandbox(await start(library, app('one')), 'gone');
    const tree = await start(library, app('two'));
    expect(replicas.fetched).toEqual([app('two')]);
    const { nlink, mode, mtimeMs } = fs.statSync(join(tree, 'lib/node_modules/large'));
    expect([nlink, mode & 0o700, mtimeMs]).toEqual([1, 0o700, 5_000]);
    await cache.forget(idOf(library, app('one')));
    expect([text(tree, 'bin/main'), text(tree, 'lib/same')]).toEqual(['two', 'shipped']);
    expect(fs.statSync(join(tree, 'empty')).mode & 0o777).toBe(0o700);
    await start(library, app('three'));
    expect(replicas.fetched).toEqual([app('three')]);
  });

  it.each<[string, (file: string) => void]>([
    ['overwritten', (file) => fs.writeFileSync(file, 'written')],
    ['removed', (file) => fs.rmSync(file)],
    ['given another mode', (file) => fs.chmodSync(file, 0o600)],
  ])('fetches a part again if a file of it was %s', async (_how, change) => {
    const { start } = worker({ isReadOnly });
    change(join(await start(library, app('one')), 'lib/data'));
    expect(text(await start(library, app('two')), 'lib/data')).toBe('shipped');
    expect(replicas.fetched).toContain(library);
  });
});

it('with jails, a new revision adds no link to a program’s own files, or to compressed ones', async () => {
  const { cache, start } = worker({ isReadOnly: true });
  const paths = ['places.db', 'node_modules/geo/places.db.gz'];
  const data = replicas.add(...paths.map((path) => ({ path, content: LARGE })));
  const trees: string[] = [];
  for (const content of ['one', 'two', 'three']) trees.push(await start(data, app(content)));
  expect(replicas.fetched).toEqual([app('three')]);
  for (const tree of trees) expect(paths.map((path) => fs.statSync(join(tree, path)).nlink)).toEqual([1, 1]);
  expect(cache.cached().map(({ bytes }) => Math.round(bytes / LARGE.length))).toEqual([2, 2, 2]);
});

it('without jails, a program writes only to the files of its own revision', async () => {
  const { start } = worker();
  const first = await start(library, app('one'));
  fs.writeFileSync(join(first, 'lib/added'), '');
  const second = await start(library, app('two'));
  fs.writeFileSync(join(first, 'lib/data'), 'written');
  expect([text(second, 'lib/data'), fs.existsSync(join(second, 'lib/added'))]).toEqual(['shipped', false]);
});

describe('revisions with the same code', () => {
  function startAs(cache: ArtifactCache, revision: string): Promise<string> {
    const parts = [library, app('one')];
    return cache.ensure(idOf(...parts), ['r1'], { bytes: 0, parts, revision, onProgress: () => undefined });
  }

  it('share a tree with jails', async () => {
    const { cache } = worker({ isReadOnly: true });
    expect(await startAs(cache, 'shop 1')).toBe(await startAs(cache, 'preview 1'));
  });

  it('have one tree each without jails, from one download', async () => {
    const { cache } = worker();
    const [shop, preview] = await Promise.all([startAs(cache, 'shop 1'), startAs(cache, 'preview 1')]);
    fs.writeFileSync(join(preview, 'lib/data'), 'written');
    expect(text(shop, 'lib/data')).toBe('shipped');
    expect([await startAs(cache, 'shop 1'), await startAs(cache, 'preview 1')]).toEqual([shop, preview]);
    expect(replicas.fetched).toHaveLength(2);
    for (const event of ['started', 'failed', 'gone'] as const) cache.onSandbox(shop, event);
    expect([shop, preview]).not.toContain(await startAs(cache, 'shop 1'));
    cache.onSandbox(shop, 'gone');
    await expect.poll(() => fs.existsSync(shop), { timeout: 10_000 }).toBe(false);
  });

  it('have one tree each for a single archive too, which stays while it is idle', async () => {
    const { cache } = worker();
    const digest = app('shipped');
    const start = (revision: string) =>
      cache.ensure(digest, ['r1'], { bytes: 0, revision, onProgress: () => undefined });
    const preview = await start('preview 1');
    fs.writeFileSync(join(preview, 'lib/main'), 'written');
    cache.onSandbox(preview, 'gone');
    expect(text(await start('shop 1'), 'lib/main')).toBe('shipped');
    expect(replicas.fetched).toEqual([digest]);
    expect(text(await start('preview 1'), 'lib/main')).toBe('written');
  });

  it('keep their own written files when the worker restarts', async () => {
    const before = worker().cache;
    const names = ['shop 1', 'preview 1'];
    for (const name of names) fs.writeFileSync(join(await startAs(before, name), 'lib/data'), name);
    await before.close();
    const { cache } = worker();
    expect(text(await startAs(cache, 'shop 2'), 'lib/data')).toBe('shipped');
    for (const name of names) expect(text(await startAs(cache, name), 'lib/data')).toBe(name);
  });

  it('do not trust their trees after a power failure before the sync', async () => {
    fs.truncateSync(join(await startAs(worker().cache, 'shop 1'), 'lib/data'));
    expect(text(await startAs(worker().cache, 'shop 1'), 'lib/data')).toBe('shipped');
  });

  it('count once each, and are evicted one by one', async () => {
    const { cache } = worker();
    const digest = idOf(library, app('one'));
    const idle = await startAs(cache, 'preview 1');
    const used = await startAs(cache, 'shop 1');
    cache.onSandbox(idle, 'gone');
    expect(cache.cached().map(({ bytes, isInUse }) => [Math.round(bytes / LARGE.length), isInUse])).toEqual([
      [1, false],
      [1, true],
    ]);
    expect([await cache.forgetCopy(digest), await cache.forgetCopy(digest)]).toEqual([true, false]);
    expect([fs.existsSync(idle), fs.existsSync(used), cache.digests()]).toEqual([false, true, [digest]]);
  });

  it('take over a prefetched tree, also while it is fetched', async () => {
    const { cache } = worker();
    const parts = [library, app('one')];
    const wanted = { bytes: 0, parts, isBackground: true, onProgress: () => undefined };
    const prefetch = cache
      .ensure(idOf(...parts), ['r1'], wanted)
      .then((tree) => cache.onSandbox(tree, 'gone'));
    await Promise.all([prefetch, startAs(cache, 'shop 1')]);
    expect(cache.cached()).toMatchObject([{ isInUse: true }]);
  });
});

it('after a failed start, the fresh tree needs only the parts that the program has changed', async () => {
  const { cache, start } = worker();
  const suspect = await start(library, app('one'));
  fs.rmSync(join(suspect, 'lib/main'));
  for (const event of ['started', 'failed', 'gone'] as const) cache.onSandbox(suspect, event);
  expect(text(await start(library, app('one')), 'lib/main')).toBe('one');
  expect(replicas.fetched).toEqual([app('one')]);
  await expect.poll(() => fs.existsSync(suspect), { timeout: 10_000 }).toBe(false);
});

describe('with jails, packages', () => {
  const FILE = 'node_modules/geo/tool';
  const geo = (): Digest =>
    replicas.add(
      { path: FILE, content: LARGE, mtime: new Date(5_000) },
      { path: 'node_modules/.bin/geo', type: 'SymbolicLink', linkpath: '../geo/tool' },
    );
  const own = (content: string): Digest => replicas.add({ path: 'node_modules/own/index.js', content });
  const fileIn = (tree: string): string => findInArtifact(tree, FILE) ?? expect.unreachable();

  it('are stored once, count for the tree that is evicted last, and go with it', async () => {
    const { cache, start } = worker({ isReadOnly: true });
    const megabytes = () => cache.cached().map(({ bytes }) => Math.round(bytes / LARGE.length));
    const first = await start(geo(), app('one'));
    const second = await start(geo(), app('two'));
    cache.onSandbox(second, 'gone');
    expect(findInArtifact(second, 'node_modules/.bin/geo')).toBe(fileIn(first));
    expect(megabytes()).toEqual([1, 0]);
    cache.onSandbox(first, 'gone');
    await cache.forget(idOf(geo(), app('one')));
    expect([megabytes(), fs.statSync(fileIn(second)).nlink]).toEqual([[1], 1]);
    await cache.forget(idOf(geo(), app('two')));
    expect(fs.readdirSync(folder.at('unpacked/layers'))).toEqual([]);
  });

  it('are copied only at the first of several changes to another package', async () => {
    const { start } = worker({ isReadOnly: true });
    await start(geo(), own('one'));
    const second = await start(geo(), own('two'));
    expect(replicas.fetched).toEqual([own('two')]);
    expect(fileIn(await start(geo(), own('three')))).toBe(fileIn(second));
  });

  it('are not copied for a changed line, also after many added packages', async () => {
    const { start } = worker({ isReadOnly: true });
    const packages: Digest[] = [];
    const layersWith = async (line: string) => layersOf(await start(...packages, app(line))).slice(1);
    for (let count = 1; count <= 12; count++) {
      packages.push(replicas.add({ path: `node_modules/${count}/index.js`, content: 'code' }));
      const layers = await layersWith('one');
      expect(layers.length).toBeLessThan(10);
      if (count % 6 !== 0) continue;
      expect((await layersWith('two')).sort()).toEqual(layers.sort());
    }
  });

  it('are found if only the directory of the trees is on another disk', async () => {
    execSync('mkdir -p disk/trees && ln -s disk/trees unpacked', { cwd: folder.path });
    const tree = await worker({ isReadOnly: true }).start(geo(), app('one'));
    // A jail's overlay names its layers by their paths from the tree.
    expect(fs.existsSync(`${tree}/${relative(tree, fileIn(tree))}`)).toBe(true);
  });

  it('do not appear in an artifact that has only some of them', async () => {
    const { start } = worker({ isReadOnly: true });
    await start(geo(), own('one'));
    expect(findInArtifact(await start(own('one'), app('one')), FILE)).toBeUndefined();
  });

  it('are fetched again if a file was damaged', async () => {
    const { start } = worker({ isReadOnly: true });
    fs.truncateSync(fileIn(await start(geo(), app('one'))));
    expect(fs.statSync(fileIn(await start(geo(), app('two')))).size).toBe(LARGE.length);
  });

  it('are still shared after a move to another disk', async () => {
    const first = await worker({ isReadOnly: true }).start(geo(), app('one'));
    await syncAndMark(first);
    execSync('mkdir old && mv unpacked* old && tar -C old -cf - . | tar -xpf -', { cwd: folder.path });
    expect(fileIn(await worker({ isReadOnly: true }).start(geo(), app('two')))).toBe(fileIn(first));
  });
});

describe('after a restart, the parts of a tree', () => {
  it.each([
    ['are reused if it was synced', true, true, false],
    ['are fetched again if it was not synced', false, true, true],
    ['are fetched again if the worker has lost its jails', true, false, true],
  ])('%s', async (_, isSynced, isReadOnly, isFetched) => {
    const tree = await worker({ isReadOnly: true }).start(library, app('one'));
    if (isSynced) await syncAndMark(tree);
    const { cache, start } = worker({ isReadOnly });
    expect(cache.digests()).toHaveLength(isFetched ? 0 : 1);
    await start(library, app('two'));
    expect(replicas.fetched.includes(library)).toBe(isFetched);
  });
});

describe.each<[string, () => Buffer | undefined]>([
  ['missing', () => undefined],
  ['cut off', () => replicas.parts.get(library)?.subarray(0, 600_000)],
  ['another archive', () => replicas.parts.get(replicas.add({ path: 'stray/file' }, { path: 'lib/main' }))],
])('a part that is %s', (_, fault) => {
  it('on one replica is logged, and comes from the next', async () => {
    replicas.faults.set(`r1 ${library}`, fault());
    const warn = vi.fn<typeof quiet.warn>();
    const tree = await worker({ logger: { ...quiet, warn } }).start(library, app('one'));
    expect([fs.readdirSync(tree).sort(), text(tree, 'lib/main')]).toEqual([['bin', 'empty', 'lib'], 'one']);
    expect(fs.readFileSync(join(tree, 'lib/node_modules/large')).equals(LARGE)).toBe(true);
    expect(warn.mock.calls.map(([fields]) => fields)).toMatchObject([{ part: library, replica: 'r1' }]);
  });

  it('on all replicas is named in the error', async () => {
    for (const replica of ['r1', 'r2']) replicas.faults.set(`${replica} ${library}`, fault());
    await expect(worker().start(library, app('one'))).rejects.toThrow(
      `no replica could provide part ${library.slice(0, 12)}`,
    );
  });
});

describe('parts are refused', () => {
  const UP: Entry = { path: 'up', type: 'SymbolicLink', linkpath: '../..' };
  const FILE: Entry = { path: 'a', content: 'first' };

  it.each<[string, Entry, Entry, string]>([
    ['the same file', FILE, { path: 'a' }, 'overlap'],
    ['a file and a directory', FILE, { path: 'a/b' }, 'overlap'],
    ['a file and a link', FILE, { ...UP, path: 'a' }, 'overlap'],
    ['a file behind the other’s link', UP, { path: 'up/outside' }, 'overlap'],
    ['a link behind the other’s link', UP, { ...UP, path: 'up/outside' }, 'overlap'],
    ['a hard link to the other’s file', FILE, { path: 'b', type: 'Link', linkpath: 'a' }, 'out of its part'],
    ['a path above the tree', FILE, { path: '../../outside' }, 'outside the artifact'],
  ])('with %s, also if one is reused', async (_, one, other, reason) => {
    const { start } = worker({ isReadOnly: true });
    const parts = [replicas.add(one), replicas.add(other)];
    expect(await start(...parts).catch(explain)).toContain(reason);
    await start(replicas.add(one), app('one'));
    expect(await start(...parts).catch(explain)).toContain(reason);
    expect(fs.readdirSync(folder.path)).not.toContain('outside');
  });

  it.each([
    { bytes: 25, files: 100 },
    { bytes: 100, files: 3 },
  ])('if together they exceed %o', async (limits) => {
    const parts = ['a', 'b', 'c'].map((name) => replicas.add({ path: `lib/${name}`, content: 'ten bytes.' }));
    const { start } = worker({ limits });
    await start(...parts.slice(0, 2));
    await expect(start(...parts)).rejects.toMatchObject({ code: 'too-large' });
  });
});
