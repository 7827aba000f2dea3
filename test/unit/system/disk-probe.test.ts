import { mkdirSync, mkdtempSync, readdirSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TimedDiskProbe } from '../../../src/adapters/system/disk-probe.ts';
import { InfoSchedule, type ProcessInfo } from '../../../src/core/model/messages/process-info.ts';
import { limits } from '../../../src/lib/limits.ts';
import { DiskTester, type DiskState } from '../../../src/os/disk.ts';
import { SimProcess } from '../../sim/process.ts';
import { Scheduler } from '../../sim/scheduler.ts';

/** Its first test has begun. */
function hungDisk(): {
  probe: TimedDiskProbe;
  process: SimProcess;
  syncs: ((state?: DiskState) => void)[];
  wait: (ms: number) => Promise<unknown>;
} {
  const scheduler = new Scheduler();
  const process = new SimProcess('w1', scheduler);
  const syncs: ((state?: DiskState) => void)[] = [];
  const probe = new TimedDiskProbe(process.clock, () => new Promise((end) => void syncs.push(end)));
  probe.test(0);
  return { probe, process, syncs, wait: (ms) => scheduler.runUntil(scheduler.nowMs + ms, () => false) };
}

it('a hung disk has one test at a time, and is slow until a later one is quick', async () => {
  const { probe, syncs, wait } = hungDisk();
  await wait(limits.slowDiskMs + 1);
  probe.test(0);
  expect([probe.isSlow, syncs.length]).toEqual([true, 1]);
  for (const isSlow of [true, false]) {
    syncs.shift()?.();
    await wait(1);
    expect(probe.isSlow).toBe(isSlow);
  }
});

it('a test that fails at once counts as unfinished, until one succeeds', async () => {
  const { probe, syncs, wait } = hungDisk();
  const { sinceMs } = probe;
  for (const failure of ['full', 'EROFS', undefined]) {
    probe.test(0);
    syncs.shift()?.({ failure, freeBytes: 0, totalBytes: 1 });
    await wait(100);
    expect([probe.hasFailed, probe.sinceMs]).toEqual(failure ? [true, sinceMs] : [false, Infinity]);
  }
});

it('a directory fails its test once it is gone, but not before it was created', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'baton-disk-'));
  const testDisk = new DiskTester(directory).test;
  rmdirSync(directory);
  expect(await testDisk()).toBeUndefined();
  mkdirSync(directory);
  expect(await testDisk()).toMatchObject({ failure: undefined });
  expect(readdirSync(directory)).toEqual([]);
  rmdirSync(directory);
  expect(await testDisk()).toMatchObject({ failure: 'ENOENT' });
});

it('a pause of the process does not make its disk slow', async () => {
  const { probe, process, wait } = hungDisk();
  process.pause();
  await wait(10 * limits.slowDiskMs);
  process.resume();
  expect(probe.isSlow).toBe(false);
});

it('the next report has the news of a slow disk', async () => {
  const { probe, wait } = hungDisk();
  const facts = { version: '', certificates: () => [], expiryProblem: () => undefined };
  const schedule = new InfoSchedule({ isDiskSlow: () => probe.isSlow, ...facts });
  const hasInfo = (): boolean => schedule.addTo<{ info?: ProcessInfo }>({}, 0).info !== undefined;
  expect([hasInfo(), hasInfo()]).toEqual([true, false]);
  await wait(limits.slowDiskMs + 1);
  expect([hasInfo(), hasInfo()]).toEqual([true, false]);
});
