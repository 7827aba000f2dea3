/** A worker notices changes of its host. */
import { mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { TimedDiskProbe } from '../../../src/adapters/system/disk-probe.ts';
import { watchCondition } from '../../../src/bin/processes/condition.ts';
import { isDiskShort } from '../../../src/core/metadata/artifact-retention.ts';
import { isShort } from '../../../src/core/worker/cache-policy.ts';
import { watchNode } from '../../../src/os/machine.ts';

it.each([
  [500_000, undefined, false, []],
  [50_000, undefined, true, []],
  [100, undefined, true, [{ kind: 'disk-low', detail: '100 inodes free' }]],
  [0, 'full', true, [{ kind: 'disk-full', detail: '0 inodes free' }]],
])('evicts code before it warns, with %i of a million inodes free', (free, failure, evicts, faults) => {
  const state = { freeBytes: 1e11, totalBytes: 1e11, inodes: { free, total: 1e6 }, failure };
  expect(isShort(state, 0)).toBe(evicts);
  expect(isDiskShort(state)).toBe(evicts);
  expect(watchCondition('/data', { probe: { state } as TimedDiskProbe })().faults).toMatchObject(faults);
});

it('reports the version of a Node that has replaced another program', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'baton-node-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'node');
  const versions = new Set<string>();
  onTestFinished(watchNode(path, 10, (version) => versions.add(version)));
  // The first look of the watch is asynchronous, so one replacement could precede it.
  const programs = [process.execPath, '/usr/bin/true'];
  const replace = (): string[] => {
    symlinkSync(programs.reverse()[0] ?? '', `${path}.new`);
    renameSync(`${path}.new`, path);
    return [...versions];
  };
  await expect.poll(replace, { interval: 100 }).toEqual([process.versions.node]);
});
