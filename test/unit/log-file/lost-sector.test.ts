/**
 * Power that goes while an append is written: the file has its new length, and some sector of it reads zeros.
 * All replicas write the same append at about the same time, so that a rack without power must not cost a
 * majority its votes.
 */
import { basename } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { FileLogStore } from '../../../src/adapters/log-file/log-file.ts';
import { nodeFiles } from '../../../src/adapters/system/node-files.ts';
import {
  batch,
  bytesOf,
  entry,
  filesOf,
  flip,
  hard,
  having,
  Playground,
  said,
  type Files,
} from './directory.ts';

const SECTOR = 512;
const LONG = 'x'.repeat(1_500);

const playground = new Playground();
afterAll(() => playground.remove());

/** `segment` but for one sector, which is as it was before the append. */
function lacking(segment: Buffer, sector: number, before: Buffer): Buffer {
  const lost = Buffer.from(segment);
  const [from, to] = [sector * SECTOR, (sector + 1) * SECTOR];
  lost.subarray(from, to).fill(0);
  lost.set(before.subarray(from, to), from);
  return lost;
}

describe('an append that lacks one of its sectors', () => {
  let before: Files;
  let after: Files;
  let old: Buffer;
  let log: Buffer;
  let sectors: number[];

  beforeAll(async () => {
    const { store, directory } = await playground.create();
    await store.save(batch({ hard: hard(1, 'a'), entries: [entry(1, 1)] }));
    before = filesOf(directory);
    await store.save(batch({ entries: [entry(2, 1, LONG), entry(3, 1, LONG)] }));
    await store.close();
    after = filesOf(directory);
    old = bytesOf(before, 'log-1');
    log = bytesOf(after, 'log-1');
    sectors = Array.from({ length: Math.ceil(log.length / SECTOR) }, (_, sector) => sector);
    expect(sectors.length).toBeGreaterThan(4);
  });

  it('is cut where nobody had called it durable, whichever it is, and the replica goes on', async () => {
    for (const sector of sectors) {
      const directory = playground.place(having(before, 'log-1', lacking(log, sector, old)));
      const store = new FileLogStore(directory);
      const opened = await store.open();
      expect(said(opened), `sector ${sector}`).toBe('term 1 vote a, no snapshot, 1@1');
      expect(opened).toMatchObject({ tornBytes: log.length - old.length });
      await store.save(batch({ entries: [entry(2, 1)] }));
      await store.close();
      expect(said(await playground.open(filesOf(directory)))).toBe('term 1 vote a, no snapshot, 1@1 2@1');
    }
  });

  it('is damage where the mark says that it was acknowledged (LF5)', async () => {
    for (const sector of sectors)
      expect(
        said(await playground.open(having(after, 'log-1', lacking(log, sector, old)))),
        `sector ${sector}`,
      ).toMatch(/^damaged: log-1/);
  });

  it('does not excuse a record before it that rotted, though the mark is older than both', async () => {
    const unmarked = having(after, 'mark', undefined);
    const rotten = flip(log, old.length - 6, 0x01);
    for (const sector of sectors.slice(1))
      expect(
        said(await playground.open(having(unmarked, 'log-1', lacking(rotten, sector, old)))),
        `sector ${sector}`,
      ).toBe('damaged: log-1');
  });
});

describe('a new segment without a whole beginning', () => {
  let files: Files;
  let beginning: Buffer;

  beforeAll(async () => {
    const { store, directory } = await playground.create();
    await store.save(batch({ hard: hard(1, 'a'), entries: [entry(1, 1), entry(2, 1)] }));
    await store.close();
    files = filesOf(directory);
    // Of another number: what begins there is not this segment's, however whole it looks.
    beginning = flip(bytesOf(files, 'log-1'), 9, 0xff);
  });

  it('changes nothing while the one before it is there, whatever its bytes are', async () => {
    for (const bytes of [beginning, Buffer.from('rubbish, and more of it'), Buffer.alloc(0)])
      expect(said(await playground.open(having(files, 'log-2', bytes)))).toBe(
        'term 1 vote a, no snapshot, 1@1 2@1',
      );
  });

  it('is damage where the mark names it: it was written when the one before it had gone', async () => {
    const { store, directory } = await playground.create();
    await store.save(batch({ hard: hard(1, 'a'), entries: [entry(1, 1)] }));
    await store.close();
    const again = new FileLogStore(directory);
    await again.open();
    await again.compact({ index: 1, term: 1, data: Buffer.from('state') }, 2);
    await again.save(batch({ entries: [entry(2, 1)] }));
    await again.close();
    const later = having(filesOf(directory), 'log-1', bytesOf(files, 'log-1'));
    for (const bytes of [beginning, Buffer.alloc(0)])
      expect(said(await playground.open(having(later, 'log-2', bytes)))).toBe('damaged: log-2');
  });

  it('goes before the next one is written, which may need its room', async () => {
    const steps: string[] = [];
    const store = new FileLogStore(playground.place(having(files, 'log-2', beginning.subarray(0, 20))), {
      ...nodeFiles,
      open: (path, how) => {
        if (how === 'create') steps.push(`write ${basename(path)}`);
        return nodeFiles.open(path, how);
      },
      remove: (path) => {
        steps.push(`remove ${basename(path)}`);
        return nodeFiles.remove(path);
      },
    });
    await store.open();
    await store.close();
    expect(steps).toEqual(['remove log-2', 'write log-3', 'remove log-1']);
  });
});
