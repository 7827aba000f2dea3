import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Processes } from '../../../src/api/resources/views/certificate-views.ts';
import { disksOf } from '../../../src/api/resources/problems/disks.ts';
import { NO_DISK_USE, type DiskUse } from '../../../src/core/model/messages/condition.ts';
import { directoryBytes } from '../../../src/os/disk.ts';
import * as api from '../../../src/wire/gen/baton/api/v1/api.ts';

const use = (more: Partial<DiskUse>) => ({ ...NO_DISK_USE, totalBytes: 100, freeBytes: 50, ...more });
const condition = (host: string, disk?: Partial<DiskUse>) => ({
  host,
  wallMs: 0,
  faults: [],
  disk: disk && use(disk),
});
const worker = (id: string, host: string, disk?: Partial<DiskUse>, state = 'alive') => ({
  id,
  state,
  info: { condition: condition(host, disk) },
});

it('adds up the processes of each disk, the fullest disk first', () => {
  const replica = {
    ...api.Replica.decode(new Uint8Array()),
    id: 'r1',
    condition: condition('a', { artifactBytes: 7, metadataBytes: 1 }),
  };
  const workers = [
    worker('w1', 'a', { cacheBytes: 20, logBytes: 2 }),
    worker('w2', 'a', { cacheBytes: 5, totalBytes: 1_000, freeBytes: 10 }),
    worker('of-0-4', 'b'),
    worker('dead', 'c', {}, 'dead'),
  ];
  expect(disksOf([replica], { workers, dataPlanes: [] } as unknown as Processes)).toEqual([
    { host: 'a', processes: ['w2'], use: use({ cacheBytes: 5, totalBytes: 1_000, freeBytes: 10 }) },
    {
      host: 'a',
      processes: ['r1', 'w1'],
      use: use({ artifactBytes: 7, metadataBytes: 1, cacheBytes: 20, logBytes: 2 }),
    },
  ]);
});

it('keeps hosts apart that have one name and disks of one size', () => {
  const addresses = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
  const replica = {
    ...api.Replica.decode(new Uint8Array()),
    id: 'r1',
    grpc: '10.0.0.1:7100',
    condition: condition('ubuntu', {}),
  };
  const workers = addresses.map((address, i) => ({
    id: `w${i + 1}`,
    state: 'alive',
    info: { condition: { ...condition('ubuntu', {}), listener: `tls:${address}:7300` } },
  }));
  const disks = disksOf([replica], { workers, dataPlanes: [] } as unknown as Processes);
  expect(disks.map(({ processes }) => processes)).toEqual([['r1', 'w1'], ['w2'], ['w3']]);
});

it('measures the files below a directory, and nothing where it is missing', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'baton-disk-use-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, 'inner'));
  writeFileSync(join(directory, 'a'), '123');
  writeFileSync(join(directory, 'inner/b'), '4567');
  expect([await directoryBytes(directory), await directoryBytes(join(directory, 'none'))]).toEqual([7, 0]);
});
