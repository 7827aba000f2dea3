/** Images whose layers come as parts. */
import { execFileSync, execSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { Digest } from '../../../src/lib/ids.ts';
import { imageProgram } from '../../../src/sandbox/images/image-program.ts';
import { ImageStore } from '../../../src/sandbox/images/image-store.ts';
import { cutRecord, PIECES } from '../../../src/os/layer-pieces.ts';
import { JAIL_USERS } from '../../../src/sandbox/jail/jail-users.ts';
import { layersOf } from '../../../src/sandbox/layers.ts';
import { hasImageFile, readImageFile } from '../../../src/sandbox/images/image-files.ts';
import { attributeOf } from '../../../src/sandbox/jail/kernel/attributes.ts';
import { Folder } from '../../unit/cli/folder.ts';
import { digestOf, Replicas, tarOf, type Entry } from '../../unit/sandbox/archives.ts';
import { quiet } from '../../unit/system/quiet-logger.ts';
import { missingForImages } from './registry.ts';

const missing = missingForImages();
const PATIENCE = { timeout: 30_000 };
const SYSTEM = tarOf([
  { path: 'home', type: 'Directory', mode: 0o750, uid: 7 },
  { path: 'lib/large', content: randomBytes(2_000_000) },
  { path: 'lib/version', content: 'system' },
  { path: 'lib/old' },
  { path: 'lib/latest', type: 'SymbolicLink', linkpath: '/lib/version' },
  { path: 'bin/su', content: 'program', mode: 0o4755 },
  { path: 'bin/sudo', type: 'Link', linkpath: 'bin/su', mode: 0o4755 },
  { path: 'home/data', content: 'own', mode: 0o640, uid: 7, mtime: new Date(5_000) },
]);

const blob = (content: Buffer | string): Entry => ({ path: `blobs/sha256/${digestOf(content)}`, content });
const pointer = (type: string, content: Buffer | string) => ({
  mediaType: `application/vnd.oci.image.${type}`,
  digest: `sha256:${digestOf(content)}`,
  size: content.length,
});

/** The layout of an image with one layer on top of the system's, without the system's blob. */
function layoutWith(
  entries: readonly Entry[],
  system: object = pointer('layer.v1.tar+gzip', gzipSync(SYSTEM)),
): readonly Entry[] {
  const tars = [SYSTEM, tarOf(entries)];
  const rootfs = { type: 'layers', diff_ids: tars.map((tar) => `sha256:${digestOf(tar)}`) };
  const config = JSON.stringify({
    os: 'linux',
    config: { Cmd: ['serve'], Volumes: { '/home/volume': {} } },
    rootfs,
  });
  const layers = [system, pointer('layer.v1.tar+gzip', gzipSync(tarOf(entries)))];
  const manifest = JSON.stringify({ schemaVersion: 2, config: pointer('config.v1+json', config), layers });
  const annotations = { 'org.opencontainers.image.ref.name': 'image' };
  const manifests = [{ annotations, ...pointer('manifest.v1+json', manifest) }];
  return [
    { path: 'oci-layout', content: '{"imageLayoutVersion":"1.0.0"}' },
    { path: 'index.json', content: JSON.stringify({ schemaVersion: 2, manifests }) },
    ...[config, manifest, gzipSync(tarOf(entries))].map(blob),
  ];
}

describe.skipIf(missing !== '')(`an image in parts${missing && `: ${missing}`}`, () => {
  const replicas = new Replicas();
  const system = replicas.add(blob(gzipSync(SYSTEM)));
  const one = replicas.add(...layoutWith([{ path: 'app', content: 'one' }]));
  const two = replicas.add(...layoutWith([{ path: 'lib/version', content: 'two' }, { path: 'lib/.wh.old' }]));
  let folder: Folder;
  let store: ImageStore;
  let first: string;

  const open = (): ImageStore => new ImageStore({ directory: folder.path, source: replicas, logger: quiet });
  async function unpack(...parts: Digest[]): Promise<string> {
    replicas.fetched.length = 0;
    const wanted = { name: undefined, parts, onProgress: () => undefined };
    const directory = await store.ensure(digestOf(parts.join()), ['r1'], wanted);
    store.onSandbox(directory, 'gone');
    return directory;
  }

  beforeEach(async () => {
    folder = new Folder();
    store = open();
    first = await unpack(system, one);
  });
  afterEach(async () => {
    for (const image of store.digests()) await store.forget(image);
    await expect.poll(() => readdirSync(folder.path), PATIENCE).toEqual([]);
    folder.remove();
  });

  it('shares the files of its first layers, and its later layers change no other image', async () => {
    const second = await unpack(system, two);
    const inBoth = <T>(path: string, look: (root: string, path: string) => T): T[] =>
      [first, second].map((image) => look(join(image, 'rootfs'), path));
    expect(replicas.fetched).toEqual([two]);
    expect(execSync('find . -name large -printf x', { cwd: folder.path, encoding: 'utf8' })).toBe('x');
    expect(inBoth('lib/latest', readImageFile)).toEqual(['system', 'two']);
    expect(inBoth('lib/old', hasImageFile)).toEqual([true, false]);
    expect(inBoth('app', hasImageFile)).toEqual([true, false]);
    expect(inOverlay(second, 'stat -c "%u %a" home; ls home')).toBe(
      `${JAIL_USERS.first + 7} 750\ndata\nvolume\n`,
    );
    expect(imageProgram(second, { command: [] }).argv).toEqual(['serve']);
    expect(Math.round(store.cached().reduce((sum, { bytes }) => sum + bytes, 0) / 1e6)).toBe(2);
  });

  it('is fetched again only if a file is damaged, and so are the images that share the file', async () => {
    const digest = digestOf([system, one].join());
    await unpack(system, two);
    await expect.poll(() => Number(attributeOf(first, 'trusted.baton.bytes')), PATIENCE).toBeGreaterThan(0);
    expect(await store.findDamage(digest)).toBeUndefined();
    execSync('for file in base-*/rootfs/home/data; do printf rot >$file; done', { cwd: folder.path });
    expect(await store.findDamage(digest)).toContain('fail their checksum');
    expect(existsSync(first)).toBe(false);
    for (const top of [one, two])
      expect(readImageFile(join(await unpack(system, top), 'rootfs'), 'home/data')).toBe('own');
  });

  /** Runs a command in the overlay that a jail gets. */
  function inOverlay(image: string, command: string): string {
    const root = join(image, 'rootfs');
    const layers = `metacopy=on,lowerdir=${layersOf(root).join(':')},upperdir=upper,workdir=work`;
    const script = `mount -t tmpfs jail /mnt; cd /mnt; mkdir upper work files; mount -t overlay -o ${layers} jail files; cd files`;
    return execFileSync('unshare', ['--mount', 'sh', '-ec', `${script}; ${command}`], { encoding: 'utf8' });
  }

  it('shows its program the files of its layers, which the next image does not change', async () => {
    const status = "find . -type f -printf '%p %n %C@\\n'";
    const before = inOverlay(first, status);
    const second = await unpack(system, two);
    expect(inOverlay(first, status)).toBe(before);
    expect(inOverlay(second, 'find . -type f -links +1 | sort')).toBe('./bin/su\n./bin/sudo\n');
    expect(inOverlay(second, 'gzip home/data; zcat home/data.gz')).toBe('own');
  });

  /** It replaces directories, files and links of the system by each other. */
  const replacing = replicas.add(
    ...layoutWith([
      { path: '.wh.lib' },
      { path: 'lib', type: 'Directory', mode: 0o711 },
      { path: 'lib/new', mtime: new Date(7_000) },
      { path: 'home/.wh..wh..opq' },
      { path: 'bin/su', type: 'SymbolicLink', linkpath: '/lib/new' },
      { path: 'opt/implied/sudo', type: 'Link', linkpath: 'bin/sudo', mode: 0o4755 },
    ]),
  );
  const LIST =
    "find . -mindepth 1 -printf '%p %y %m %U %G %l\\n' -type f -printf '%p %n %T@\\n' -exec cksum {} + | sort";

  it('has the same files on a disk that supports no bases', async () => {
    const layered = await unpack(system, replacing);
    expect(['lib/version', 'bin/su'].map((path) => hasImageFile(join(layered, 'rootfs'), path))).toEqual([
      false,
      true,
    ]);
    const disk = new Folder();
    for (const name of ['lower', 'upper', 'work', 'files']) mkdirSync(disk.at(name));
    execSync('mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work disk files', { cwd: disk.path });
    const other = new ImageStore({ directory: disk.at('files'), source: replicas, logger: quiet });
    onTestFinished(() => {
      other.close();
      execSync('umount --lazy files', { cwd: disk.path });
      disk.remove();
    });
    const wanted = { name: undefined, parts: [system, replacing], onProgress: () => undefined };
    const cwd = join(await other.ensure(digestOf('whole'), ['r1'], wanted), 'rootfs');
    expect(inOverlay(layered, LIST)).toBe(execSync(LIST, { cwd, encoding: 'utf8' }));
  });

  it.each([
    ['with extended attributes is kept', '--xattrs --xattrs-include=*', false],
    ['without them is unpacked again', '', true],
  ])('that was copied %s', async (_, flags, isFetched) => {
    const image = await unpack(system, replacing);
    const before = inOverlay(image, LIST);
    for (const at of [first, image])
      await expect.poll(() => attributeOf(at, 'trusted.baton.bytes'), PATIENCE).not.toBe('');
    execSync(`tar ${flags} -cf .tar * && rm -r * && tar ${flags} -xpf .tar && rm .tar`, { cwd: folder.path });
    store = open();
    expect(inOverlay(await unpack(system, replacing), LIST)).toBe(before);
    expect(replicas.fetched.includes(system)).toBe(isFetched);
  });

  it('is not given to a function that names its digest in a registry', async () => {
    const image = digestOf([system, one].join());
    const wanted = { name: `127.0.0.1:1/app@sha256:${image}`, onProgress: () => undefined };
    await expect(store.ensure(image, [], wanted)).rejects.toThrow('not that of an image in a registry');
  });

  it('shares a layer in pieces only with an image that has those pieces', async () => {
    const pieces = [SYSTEM.subarray(0, 1e6), SYSTEM.subarray(1e6)];
    const blobs = [Buffer.concat(pieces.map(({ length }) => cutRecord(length, Buffer.alloc(0)))), ...pieces];
    const stored = replicas.add(...blobs.map(blob));
    const naming = (path: string, named: readonly Buffer[]): Digest => {
      const annotations = { [PIECES]: named.map(digestOf).join(',') };
      return replicas.add(...layoutWith([{ path }], { annotations, ...pointer('layer.v1.tar', SYSTEM) }));
    };
    await unpack(stored, naming('a', blobs));
    const second = await unpack(stored, naming('b', blobs));
    expect(replicas.fetched).not.toContain(stored);
    expect(readImageFile(join(second, 'rootfs'), 'lib/version')).toBe('system');
    await expect(unpack(naming('c', blobs))).rejects.toThrow('no part of the image has blobs/');
    const other = Buffer.from('other bytes');
    await expect(unpack(replicas.add(blob(other)), naming('d', [other]))).rejects.toThrow(
      'fail its checksum',
    );
  });

  it('gets no layer of another image by naming its digest', async () => {
    const forged = replicas.add({ ...blob(gzipSync(SYSTEM)), content: 'other bytes' });
    await expect(unpack(two)).rejects.toThrow('no part of the image has blobs/');
    await expect(unpack(two, forged)).rejects.toThrow('fails its checksum');
  });
});
