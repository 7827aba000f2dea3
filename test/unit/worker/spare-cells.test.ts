import { describe, expect, it } from 'vitest';
import {
  BootBackoff,
  ExpectedCells,
  pauseMsAfterBoot,
  roomForSpare,
  wasIdle,
  type CpuReading,
  type Supplies,
} from '../../../src/core/worker/spare-cells.ts';

const hostWith = (availableMiB: number, totalMiB = 8_192) => ({
  host: { totalMiB, availableMiB, sandboxesMiB: 0 },
});

const AMPLE: Supplies = {
  ...hostWith(6_432),
  growthMiB: 0,
  freeProcesses: 1_000_000,
  freePorts: 10_000,
  descriptors: 1_000_000,
  unused: { memoryMiB: 6_000, sandboxes: 256 },
  workers: 1,
  cellMiB: 16,
};

describe('the room for spare stem cells', () => {
  it.for<[string, Partial<Supplies>, number]>([
    ['is a tenth of the free memory', {}, 40],
    ['is divided among the workers of a host', { workers: 4 }, 10],
    ['holds fewer cells of a larger runtime', { cellMiB: 64 }, 10],
    ['is bounded on a huge host', hostWith(500_000, 512_000), 160],
    ['leaves the default memory limit free', hostWith(1_088, 2_048), 2],
    ['leaves room for a sandbox with a high limit', { growthMiB: 6_320 }, 5],
    ['is gone if one limit exceeds the free memory', { growthMiB: 7_000 }, 0],
    ['is gone before a paused sandbox is evicted', hostWith(6_400, 64_000), 0],
    ['stays below the limit of all jails', { host: { ...AMPLE.host, jailsLeftMiB: 1_616 } }, 10],
    ['is within the unused memory of the worker', { unused: { memoryMiB: 100, sandboxes: 256 } }, 6],
    ['is gone if sandboxes exceed the capacity', { unused: { memoryMiB: -100, sandboxes: 256 } }, 0],
    ['is within the unused slots of the worker', { unused: { memoryMiB: 6_000, sandboxes: 3 } }, 3],
    ['is a tenth of a container’s free processes', { freeProcesses: 3_900 }, 30],
    ['leaves one jail’s limit of processes free', { freeProcesses: 1_000 }, 0],
    ['is a tenth of a small range of ports', { freePorts: 50 }, 5],
    ['is a tenth of a low limit of open files', { descriptors: 1_024 }, 14],
  ])('%s', ([, supplies, cells]) => {
    expect(roomForSpare({ ...AMPLE, ...supplies })).toBe(cells);
  });
});

describe('the stem cells for the handlers that the leader has counted', () => {
  function expecting(handlers: number): ExpectedCells {
    const expected = new ExpectedCells();
    expected.update(handlers, 0);
    return expected;
  }

  it('are only the usual two for up to three handlers', () => {
    for (const handlers of [0, 1, 2, 3])
      expect(expecting(handlers).bounds(2, 100)).toEqual({ fillTo: 2, most: 2 });
  });

  it('are two for each further handler', () => {
    expect(expecting(12).bounds(2, 100)).toEqual({ fillTo: 20, most: 20 });
  });

  it('fill only a part of their room, so that a small loss of memory ends none', () => {
    expect(expecting(500).bounds(2, 100)).toEqual({ fillTo: 82, most: 102 });
  });

  it('leave the cells alone that recent starts ask for', () => {
    expect(expecting(500).bounds(16, 0)).toEqual({ fillTo: 16, most: 16 });
  });

  it('stay for five minutes under a leader that counts none, and are not replaced', () => {
    const expected = expecting(12);
    expected.update(0, 299_000);
    expect(expected.bounds(2, 100)).toEqual({ fillTo: 2, most: 20 });
    expected.update(0, 300_000);
    expect(expected.bounds(2, 100)).toEqual({ fillTo: 2, most: 2 });
  });
});

describe('a spare cell', () => {
  /** Over 100 ms, on eight cores. */
  function mayBoot(idleCores: number, ...quotas: [cores: number, usedCores?: number][]): boolean {
    const at = (atMs: number): CpuReading => ({
      atMs,
      cores: 8,
      idleMs: idleCores * atMs,
      quotas: quotas.map(([cores, used]) => ({
        cores,
        usedMs: used === undefined ? undefined : used * atMs,
      })),
    });
    return wasIdle(at(1_000), at(1_100));
  }

  it('boots only while most of a core is idle', () => {
    expect([mayBoot(0.8), mayBoot(0.5)]).toEqual([true, false]);
  });

  it('does not boot in a container that has used its quota, however idle the host is', () => {
    expect([mayBoot(7, [1, 0.1]), mayBoot(7, [1, 0.9]), mayBoot(7, [4, 1], [2, 1.5])]).toEqual([
      true,
      false,
      false,
    ]);
  });

  it('never boots with a quota that one boot would exhaust', () => {
    expect(mayBoot(8, [0.5, 0])).toBe(false);
  });

  it('counts all work of the host against a quota whose use is unknown', () => {
    expect([mayBoot(7.9, [1]), mayBoot(7, [1])]).toEqual([true, false]);
  });

  it('follows the last one at once on an idle host, and later on a host that serves requests', () => {
    const pauseMs = (cores: number, busyCores: number): number => {
      const at = (atMs: number): CpuReading => ({
        atMs,
        cores,
        idleMs: (cores - busyCores) * atMs,
        quotas: [],
      });
      return Math.round(pauseMsAfterBoot(at(1_000), at(1_100)));
    };
    expect([pauseMs(2, 0.1), pauseMs(2, 0.5), pauseMs(2, 1), pauseMs(16, 1)]).toEqual([0, 600, 1_600, 0]);
  });

  it('waits twice as long after each failed boot, up to five minutes, and not after a success', () => {
    const backoff = new BootBackoff();
    let nowMs = 0;
    const secondsAfter = (hasSucceeded: boolean): number => {
      const endedMs = nowMs;
      backoff.onBoot(hasSucceeded, nowMs);
      while (!backoff.isOver(nowMs)) nowMs += 1_000;
      return (nowMs - endedMs) / 1_000;
    };
    const pauses = Array.from({ length: 10 }, () => secondsAfter(false));
    expect(pauses).toEqual([2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);
    expect([true, false].map(secondsAfter)).toEqual([0, 2]);
  });
});
