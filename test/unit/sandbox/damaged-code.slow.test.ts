/** A worker with jails, whose disk changes files without changing their size or time. */
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { FileArtifactStore } from '../../../src/adapters/artifact-file/artifact-file.ts';
import type { Digest } from '../../../src/lib/ids.ts';
import { diskSpace } from '../../../src/os/disk.ts';
import { ArtifactCache } from '../../../src/sandbox/artifacts/artifact-cache.ts';
import { syncAndMark } from '../../../src/sandbox/artifacts/synced-mark.ts';
import { CodeCache } from '../../../src/sandbox/code-cache.ts';
import { DamageChecks } from '../../../src/sandbox/damage-checks.ts';
import { ImageStore } from '../../../src/sandbox/images/image-store.ts';
import { findInArtifact } from '../../../src/sandbox/layers.ts';
import { Folder } from '../cli/folder.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';
import { quiet } from '../system/quiet-logger.ts';
import { digestOf, Replicas } from './archives.ts';

// The threads compile their sources first.
vi.setConfig({ testTimeout: 30_000 });

const PACKAGE = 'node_modules/prices/index.js';
const HOUR_MS = 3_600_000;
const mtime = new Date(5_000);
const replicas = new Replicas();
const prices = replicas.add({ path: PACKAGE, content: 'shipped', mtime });
const main = replicas.add({ path: 'main.js', content: 'shipped', mtime });
const edit = replicas.add({ path: 'edit.js', content: 'shipped', mtime });
let folder: Folder;
let clock: ManualClock;
let cache: CodeCache;

function restart(isReadOnly = true): void {
  const archives = new FileArtifactStore(folder.at('artifacts'));
  const artifacts = new ArtifactCache(folder.at('unpacked'), archives, replicas, { isReadOnly });
  const images = new ImageStore({ directory: folder.at('images'), source: replicas, logger: quiet });
  cache = new CodeCache({ artifacts, images, space: () => diskSpace(folder.path), clock, logger: quiet });
}

beforeEach(() => {
  folder = new Folder();
  clock = new ManualClock();
  restart();
});
afterEach(async () => {
  await expect
    .poll(() => fs.readdirSync(folder.at('unpacked')).join(), { timeout: 10_000 })
    .not.toContain('unpacking');
  folder.remove();
});

/** One part is a single archive. */
async function start(first: Digest, ...more: Digest[]) {
  const parts = more.length > 0 ? [first, ...more] : undefined;
  const digest = parts === undefined ? first : digestOf(parts.join());
  replicas.fetched.length = 0;
  const tree = await cache.ensure(digest, ['r1'], { bytes: 0, parts, onProgress: () => undefined });
  const pathOf = (name: string): string => findInArtifact(tree, name) ?? `${tree}/${name}`;
  return {
    tree,
    digest,
    read: (name: string) => fs.readFileSync(pathOf(name), 'utf8'),
    rot(name: string) {
      fs.writeFileSync(pathOf(name), 'rotting');
      fs.utimesSync(pathOf(name), mtime, mtime);
    },
    fail() {
      cache.onSandbox(tree, 'gone');
      cache.onSandbox(tree, 'failed');
      cache.checkForDamage(digest, tree);
    },
  };
}

describe.each([
  [PACKAGE, prices],
  ['main.js', main],
])('a damaged %s', (name, part) => {
  it('is fetched alone after a failed start, and reaches no later revision', async () => {
    await start(prices, main, replicas.add({ path: 'older.js' }));
    const sandbox = await start(prices, main);
    sandbox.rot(name);
    sandbox.fail();
    expect((await start(prices, main)).read(name)).toBe('shipped');
    // The older revision has a good copy of its own files, but shares the packages.
    expect(replicas.fetched).toEqual(name === PACKAGE ? [part] : []);
    expect((await start(prices, main, edit)).read(name)).toBe('shipped');
  });

  it('that a new revision has taken over fails only its first start', async () => {
    (await start(prices, main)).rot(name);
    (await start(prices, main, edit)).fail();
    expect((await start(prices, main, edit)).read(name)).toBe('shipped');
    expect(replicas.fetched).toEqual([part]);
  });
});

it('a function that fails for its own reasons causes no download', async () => {
  let sandbox = await start(prices, main);
  for (let round = 0; round < 4; round++) {
    if (round % 2 === 0) cache.onSandbox(sandbox.tree, 'started');
    sandbox.fail();
    sandbox = await start(prices, main);
    expect(replicas.fetched).toEqual([]);
    clock.advance(HOUR_MS);
  }
});

it('without jails, a file that the program has written is no damage', async () => {
  restart(false);
  const sandbox = await start(prices, main);
  fs.writeFileSync(`${sandbox.tree}/main.js`, 'its own text');
  sandbox.fail();
  expect((await start(prices, main)).read('main.js')).toBe('its own text');
});

it.each([false, true])(
  'a small artifact is fetched again only if its archive is damaged too: %s',
  async (isDamaged) => {
    const small = replicas.add(
      { path: 'main.js', content: 'shipped' },
      { path: 'data', content: randomBytes(600_000) },
    );
    const sandbox = await start(small);
    sandbox.rot('main.js');
    if (isDamaged) fs.writeFileSync(folder.at(`artifacts/${small}`), 'no gzip', { flag: 'r+' });
    sandbox.fail();
    expect((await start(small)).read('main.js')).toBe('shipped');
    expect(replicas.fetched).toEqual(isDamaged ? [small] : []);
  },
);

it.each([
  ['summary', 'layered.json', '"parts"', '"qarts"'],
  ['list of layers', 'below.json', /".*"/, ''],
  ['listing', `${prices}.json`, '"node_modules"', '"oode_modules"'],
])('a damaged %s in the index changes no tree', async (_, name, from, to) => {
  const { tree, digest } = await start(prices, main);
  await syncAndMark(tree);
  const path = folder.at(`unpacked-parts/${digest}/${name}`);
  fs.writeFileSync(path, fs.readFileSync(path, 'utf8').replace(from, to));
  restart();
  expect((await start(prices, main)).read(PACKAGE)).toBe('shipped');
  expect(fs.readdirSync((await start(prices, edit)).tree).sort()).toEqual(['edit.js', 'node_modules']);
});

it.each([
  ['intact code is read every ten seconds', false, [0, 10, 20, 30, 40, 50]],
  ['a disk that damages each copy causes ever fewer downloads', true, [0, 1, 11, 41]],
])('while starts keep failing, %s', async (_, isDamaged, expected) => {
  const checks = new DamageChecks(clock);
  const seconds: number[] = [];
  for (let second = 0; second < 60; second++) {
    checks.begin(main, async () => {
      seconds.push(second);
      return isDamaged;
    });
    await checks.waitFor(main);
    clock.advance(1_000);
  }
  expect(seconds).toEqual(expected);
});
