import { randomBytes } from 'node:crypto';
import { lstatSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { extract } from '../../../src/sandbox/artifacts/extract.ts';
import { unpackPart } from '../../../src/sandbox/artifacts/part-files.ts';
import { Folder } from '../cli/folder.ts';
import { tarOf, type Entry } from './archives.ts';

let folder: Folder;

beforeEach(() => {
  folder = new Folder();
  folder.write({ outside: 'untouched' });
  mkdirSync(folder.at('in'));
});
afterEach(() => folder.remove());

const unpack = (archive: Buffer, owner?: number): Promise<number> =>
  extract(Readable.from([archive]), folder.at('in'), { bytes: 1_000_000, files: 100 }, owner);

it.runIf(process.getuid?.() === 0)(
  'gives every entry to the owner, but not the target of a link',
  async () => {
    const entries: readonly Entry[] = [
      ...Array.from({ length: 70 }, (_, n) => ({ path: `a/b/${n}` })),
      { path: 'c/out', type: 'SymbolicLink', linkpath: folder.at('outside') },
      { path: 'c/same', type: 'Link', linkpath: 'a/b/0' },
      // A later link takes the file's name, so only the hard link still leads to the file.
      { path: 'c/only', type: 'Link', linkpath: 'a/b/1' },
      { path: 'a/b/1', type: 'SymbolicLink', linkpath: '0' },
    ];
    await unpack(gzipSync(tarOf(entries)), 4_321);
    const ownerOf = (name: string): string => {
      const { uid, gid } = lstatSync(folder.at(name));
      return `${uid}:${gid}`;
    };
    const names = ['.', ...readdirSync(folder.at('in'), { recursive: true, encoding: 'utf8' })];
    expect(new Set(names.map((name) => ownerOf(`in/${name}`)))).toEqual(new Set(['4321:4321']));
    expect(ownerOf('outside')).toBe('0:0');
  },
);

it.runIf(process.getuid?.() === 0)('gives the owner a part’s file that only a hard link names', async () => {
  const archive = tarOf([
    { path: 'first' },
    { path: 'only', type: 'Link', linkpath: 'first' },
    { path: 'first', type: 'SymbolicLink', linkpath: 'only' },
  ]);
  const tree = { root: folder.at('in'), isReadOnly: true, owner: 4_321 };
  await unpackPart(Readable.from([archive]), tree, { bytes: 1_000, files: 10 });
  expect(lstatSync(folder.at('in/only'))).toMatchObject({ uid: 4_321, gid: 4_321 });
});

it('keeps contents, times, executable bits and hard links, and the later of two files', async () => {
  const large = randomBytes(200_000);
  const entries: readonly Entry[] = [
    { path: './', type: 'Directory' },
    { path: 'twice', content: large, mode: 0o444 },
    { path: 'twice', content: 'second' },
    { path: 'a/b/large', content: large, mode: 0o755, mtime: new Date(0) },
    { path: 'a/', type: 'Directory' },
    { path: 'a/empty' },
    { path: 'c/same', type: 'Link', linkpath: 'twice' },
  ];
  await unpack(gzipSync(tarOf(entries)));
  expect(readFileSync(folder.at('in/a/b/large')).equals(large)).toBe(true);
  const { mode, mtimeMs } = statSync(folder.at('in/a/b/large'));
  expect([mode & 0o700, mtimeMs]).toEqual([0o700, 0]);
  const texts = ['twice', 'c/same', 'a/empty'].map((name) => readFileSync(folder.at(`in/${name}`), 'utf8'));
  expect(texts).toEqual(['second', 'second', '']);
});

it('keeps the later of a file and a link with one path', async () => {
  await unpack(
    tarOf([
      { path: 'target', content: 'target' },
      { path: 'symbolic', content: 'earlier' },
      { path: 'symbolic', type: 'SymbolicLink', linkpath: 'target' },
      { path: 'hard', content: 'earlier' },
      { path: 'hard', type: 'Link', linkpath: 'target' },
      { path: 'file', type: 'SymbolicLink', linkpath: 'target' },
      { path: 'file', content: 'later' },
    ]),
  );
  const texts = ['symbolic', 'hard', 'file'].map((name) => readFileSync(folder.at(`in/${name}`), 'utf8'));
  expect(texts).toEqual(['target', 'target', 'later']);
});

it('drops the set-user-ID, set-group-ID and sticky bits', async () => {
  await unpack(
    tarOf([
      { path: 'a/', type: 'Directory', mode: 0o1755 },
      { path: 'a/b', mode: 0o6755 },
    ]),
  );
  expect(['in/a', 'in/a/b'].map((name) => statSync(folder.at(name)).mode & 0o7000)).toEqual([0, 0]);
});

it('counts the directories that an archive does not list', async () => {
  await unpack(tarOf([{ path: `${'a/'.repeat(99)}file` }]));
  await expect(unpack(tarOf([{ path: `${'b/'.repeat(100)}file` }]))).rejects.toThrow('file limit');
});

/**
 * A file of 500,000 bytes with a hole, from `tar -cz --sparse --format=FORMAT`. Only GNU's tar has that
 * option.
 */
const SPARSE = {
  gnu: 'H4sIAAAAAAACA+3QSwrCMBQF0CwlS2gkmoW4AgcFB0KgjeDyLYrgBxUqCsI5k/tIwgvcbd31Y/iubrLK+ZSTu0zXZ+c5LUtJIa7DD+zHthliDEOt7dW7d/cftfOskVQWXc637cz64LLoQesPLQAAAAAAAAAAAPB3jmv++BsAKAAA',
  pax: 'H4sIAAAAAAACA+3UzUrEMBQF4KzzFH2CNP+ZLrpVVyKIDxA0YKUzHZIIxac3E0VKhXEzDgxzvk3KvYGS3p6w9sHPd8G/hJja12kMiZwcL6zWdS3WK5fK/TzXuhDSGdLM5AzeU/axvJ5cJymb2/snlvY+psC2/m2KvaCr6rArVU6lWVZ3fhv6+sdQxZeNGPyYho/QmzrOQ9fnoWwWruu4sUYptlFOG+FUd+g+/+6q2t1QAv+LtWVyj3VwN8MYmLBS2xNfBMfzL8TyLvjKv5HWkYafM/9xmvKxfX/114e7lPxTTjXvLP0OK0fkrkoOc8ZXAAAAAAAAAAAAAAAAAAAAuGyfIF47YgAoAAA=',
};

it.for(Object.entries(SPARSE))('rejects a sparse file of the %s format', async ([, archive]) => {
  await expect(unpack(Buffer.from(archive, 'base64'))).rejects.toThrow('the archive has a sparse file');
});

const UP: Entry = { path: 'up', type: 'SymbolicLink', linkpath: '..' };

it.each<[string, () => readonly Entry[]]>([
  ['a path above it', () => [{ path: 'a/../../outside' }]],
  ['an absolute path', () => [{ path: folder.at('outside') }]],
  ['a hard link to a file above it', () => [{ path: 'a', type: 'Link', linkpath: '../outside' }]],
  ['a file behind a link', () => [UP, { path: 'up/outside' }]],
  ['a link behind a link', () => [UP, { ...UP, path: 'up/new' }]],
  ['a hard link through a link', () => [UP, { path: 'a', type: 'Link', linkpath: 'up/outside' }]],
  ['a file in the place of the directory', () => [{ path: '.' }]],
  ['a pipe', () => [{ path: 'a', type: 'FIFO' }]],
  ['a path that is too deep', () => [{ path: `${'a/'.repeat(2_000)}b` }]],
])('rejects %s, and changes nothing outside', async (_, entries) => {
  await expect(unpack(gzipSync(tarOf(entries())))).rejects.toThrow(/./);
  expect(readdirSync(folder.path).sort()).toEqual(['in', 'outside']);
  expect([readFileSync(folder.at('outside'), 'utf8'), statSync(folder.at('outside')).nlink]).toEqual([
    'untouched',
    1,
  ]);
});

it.each<[string, (tar: Buffer) => Buffer]>([
  ['a cut gzip stream', (tar) => gzipSync(tar).subarray(0, 50_000)],
  ['a cut tar', (tar) => gzipSync(tar.subarray(0, 50_000))],
  ['text', () => Buffer.from('no archive')],
  ['nothing', () => Buffer.alloc(0)],
])('rejects %s', async (_, damage) => {
  await expect(unpack(damage(tarOf([{ path: 'a', content: randomBytes(100_000) }])))).rejects.toThrow(/./);
});
