/** Images whose layers come as parts. */
import { execFileSync, execSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Digest } from '../../../src/lib/ids.ts';
import { imageProgram } from '../../../src/sandbox/images/image-program.ts';
import { ImageStore } from '../../../src/sandbox/images/image-store.ts';
import { cutRecord, PIECES } from '../../../src/os/layer-pieces.ts';
import { JAIL_USERS } from '../../../src/sandbox/jail/jail-users.ts';
import { maskOf } from '../../../src/sandbox/linked-files.ts';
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
  const config = JSON.stringify({ os: 'linux', config: { Cmd: ['serve'] }, rootfs });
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
    for (const image of store.held()) await store.forget(image);
    await expect.poll(() => readdirSync(folder.path), PATIENCE).toEqual([]);
    folder.remove();
  });

  it('shares the files of its first layers, and its later layers change no other image', async () => {
    const second = await unpack(system, two);
    const inBoth = <T>(path: string, look: (path: string) => T): T[] =>
      [first, second].map((image) => look(join(image, 'rootfs', path)));
    expect(replicas.fetched).toEqual([two]);
    expect(new Set(inBoth('lib/large', (path) => statSync(path).ino)).size).toBe(1);
    expect(inBoth('lib/version', (path) => readFileSync(path, 'utf8'))).toEqual(['system', 'two']);
    expect(inBoth('lib/old', existsSync)).toEqual([true, false]);
    expect(inBoth('app', existsSync)).toEqual([true, false]);
    expect(statSync(join(second, 'rootfs/home'))).toMatchObject({ uid: JAIL_USERS.first + 7, mode: 0o40750 });
    expect(imageProgram(second, { command: [] }).argv).toEqual(['serve']);
    expect(Math.round(store.cached().reduce((sum, { bytes }) => sum + bytes, 0) / 1e6)).toBe(2);
  });

  /** Runs a command in the overlay that a jail gets. */
  function inOverlay(image: string, command: string): string {
    const root = join(image, 'rootfs');
    const layers = `metacopy=on,lowerdir=${maskOf(root)}:${root},upperdir=upper,workdir=work`;
    const script = `mount -t tmpfs jail /mnt; cd /mnt; mkdir upper work files; mount -t overlay -o ${layers} jail files; cd files`;
    return execFileSync('unshare', ['--mount', 'sh', '-ec', `${script}; ${command}`], { encoding: 'utf8' });
  }

  it('shows its program the files of its layers, which the next image does not change', async () => {
    const list = "find . -mindepth 1 -printf '%p %y %m %U %G %T@ %l\\n' -type f -exec cksum {} + | sort";
    expect(inOverlay(first, list)).toBe(execSync(list, { cwd: join(first, 'rootfs'), encoding: 'utf8' }));
    const status = "find . -type f -printf '%p %n %C@\\n'";
    const before = inOverlay(first, status);
    const second = await unpack(system, two);
    expect(inOverlay(first, status)).toBe(before);
    expect(inOverlay(second, 'find . -type f -links +1 | sort')).toBe('./bin/su\n./bin/sudo\n');
    expect(inOverlay(second, 'gzip home/data; zcat home/data.gz')).toBe('own');
  });

  it('gets a mask without a download if it was stored without one', async () => {
    await expect.poll(() => statSync(join(first, 'bytes')).size, PATIENCE).toBeGreaterThan(0);
    rmSync(maskOf(join(first, 'rootfs')), { recursive: true });
    store = open();
    expect(inOverlay(await unpack(system, one), 'stat -c %h lib/large')).toBe('1\n');
    expect(replicas.fetched).toEqual([]);
  });

  it.each([true, false])('has its layers after a restart only if it was synced: %s', async (isSynced) => {
    await expect.poll(() => statSync(join(first, 'bytes')).size, PATIENCE).toBeGreaterThan(0);
    if (!isSynced) rmSync(join(first, 'bytes'));
    store = open();
    await unpack(system, two);
    expect(replicas.fetched.includes(system)).toBe(!isSynced);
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
    expect(readFileSync(join(second, 'rootfs/lib/version'), 'utf8')).toBe('system');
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
