/** A worker's artifacts and images on a disk of a stated size. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { create } from 'tar';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { FileArtifactStore } from '../../../src/adapters/artifact-file/artifact-file.ts';
import { digest, type Digest } from '../../../src/lib/ids.ts';
import { ArtifactCache } from '../../../src/sandbox/artifacts/artifact-cache.ts';
import { CodeCache } from '../../../src/sandbox/code-cache.ts';
import { ImageStore } from '../../../src/sandbox/images/image-store.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

// The threads that unpack large artifacts compile their sources first.
vi.setConfig({ testTimeout: 30_000 });

const GIB = 2 ** 30;
const [a, b, c] = [digest('a'.repeat(64)), digest('b'.repeat(64)), digest('c'.repeat(64))];
const silent = () => undefined;
const logger = { debug: silent, info: silent, warn: silent, error: silent, child: () => logger };

/** @param images their GiB, the least recently used first */
function onDisk(totalGiB: number, images: readonly (readonly [Digest, number])[]) {
  const directory = mkdtempSync(join(tmpdir(), 'baton-code-cache-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [at, [image, gibibytes]] of images.entries()) {
    const path = join(directory, 'images', image);
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, 'bytes'), String(gibibytes * GIB));
    utimesSync(path, at + 1, at + 1);
  }
  const replica = new FileArtifactStore(join(directory, 'replica'));
  const source = { fetch: (_from: string, wanted: Digest) => replica.read(wanted) };
  const store = new ImageStore({ directory: join(directory, 'images'), source, logger });
  const archives = join(directory, 'artifacts');
  const clock = new ManualClock();
  const disk = { otherGiB: 0 };
  const cache = new CodeCache({
    artifacts: new ArtifactCache(join(directory, 'unpacked'), new FileArtifactStore(archives), source),
    images: store,
    space: () => ({
      totalBytes: totalGiB * GIB,
      freeBytes: store.cached().reduce((free, { bytes }) => free - bytes, (totalGiB - disk.otherGiB) * GIB),
    }),
    clock,
    logger,
  });
  const removed: Digest[] = [];
  cache.watchDisk((gone) => removed.push(gone));
  return {
    cache,
    disk,
    removed,
    replica,
    archives,
    async trim() {
      clock.advance(2_000);
      await expect.poll(() => clock.timers).toBe(1);
    },
    async prefetch(text: string, bytes: number) {
      writeFileSync(join(directory, 'main.py'), text);
      const stored = await replica.put(create({ cwd: directory, gzip: true }, ['main.py']));
      return cache.prefetch(stored.digest, ['replica'], { bytes, onProgress: silent });
    },
    async start(text: string, bytes = 0) {
      writeFileSync(join(directory, 'main.py'), text);
      const stored = await replica.put(create({ cwd: directory, gzip: true }, ['main.py']));
      const at = await cache.ensure(stored.digest, ['replica'], { bytes, onProgress: silent });
      return { artifact: stored.digest, stop: () => cache.onSandbox(at, 'gone') };
    },
  };
}

describe('cached code', () => {
  it('takes a quarter of the disk, and the least recently used goes first', async () => {
    const worker = onDisk(20, [
      [b, 2],
      [a, 2],
      [c, 2],
    ]);
    await worker.trim();
    expect([worker.removed, worker.cache.digests()]).toEqual([[b], [a, c]]);
  });

  it('that was used last stays, although it is larger than the budget', async () => {
    const worker = onDisk(5, [
      [a, 1],
      [b, 2],
    ]);
    await worker.trim();
    expect(worker.cache.digests()).toEqual([b]);
  });

  it('gives way when another program fills the disk, as far as that is needed', async () => {
    const worker = onDisk(20, [
      [a, 1],
      [b, 1],
    ]);
    await worker.trim();
    expect(worker.removed).toEqual([]);
    worker.disk.otherGiB = 17.5;
    await worker.trim();
    expect(worker.removed).toEqual([a]);
  });

  it('stays while a sandbox uses it, also on a full disk and when the leader names it', async () => {
    const worker = onDisk(20, []);
    const { artifact, stop } = await worker.start('one');
    worker.disk.otherGiB = 20;
    await worker.trim();
    await worker.cache.forget(artifact);
    expect([worker.removed, worker.cache.digests()]).toEqual([[], [artifact]]);
    stop();
    await worker.trim();
    expect([worker.removed, worker.cache.digests(), readdirSync(worker.archives)]).toEqual([
      [artifact],
      [],
      [],
    ]);
  });

  it('makes room before a fetch, and once for two fetches', async () => {
    const worker = onDisk(20, [
      [a, 2],
      [b, 2],
    ]);
    worker.disk.otherGiB = 14;
    await Promise.all([worker.start('one', GIB / 2), worker.start('two', GIB / 2)]);
    expect(worker.removed).toEqual([a]);
  });

  it.each([
    ['fits the budget', 4, 100, true],
    ['is too large for the budget', 4, GIB, false],
    ['turns out to be too large', 5, 0, false],
  ])('evicts nothing for a prefetch that %s', async (_, usedGiB, bytes, isKept) => {
    const worker = onDisk(20, [[a, usedGiB]]);
    expect(await worker.prefetch('one', bytes)).toBe(isKept);
    await worker.trim();
    expect([worker.removed, worker.cache.digests().length]).toEqual([[], isKept ? 2 : 1]);
  });

  it('that cannot be unpacked leaves no archive', async () => {
    const worker = onDisk(20, []);
    const stored = await worker.replica.put(Readable.from([Buffer.from('no archive')]));
    await expect(worker.cache.ensure(stored.digest, ['replica'])).rejects.toMatchObject({ code: 'damaged' });
    expect(readdirSync(worker.archives)).toEqual([]);
  });
});
