import { expect, test, vi } from 'vitest';
import { hostMemory } from '../../../src/sandbox/process/memory/host-memory.ts';
import { MappedFiles } from '../../../src/sandbox/process/memory/mapped-files.ts';
import { MemoryWatch } from '../../../src/sandbox/process/memory/memory-watch.ts';
import { MIB } from '../../../src/lib/quantities.ts';

const HOST = { '/proc/meminfo': 'MemTotal:  8192000 kB\nMemFree:  1024 kB\nMemAvailable:  4096000 kB\n' };

const memoryOf = (files: Record<string, string>) => hostMemory((file) => files[file] ?? '');

test('without a limit, the memory is the host’s', () => {
  const files = { ...HOST, '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/memory.max': 'max\n' };
  expect(memoryOf(files)).toEqual({ totalMiB: 8_000, availableMiB: 4_000 });
});

test.each([
  ['2', '0::/service/worker', 'service', 'memory.max', 'memory.current', ''],
  ['1', '4:memory:/docker/abc', 'memory', 'memory.limit_in_bytes', 'memory.usage_in_bytes', 'total_'],
])(
  'the limit of an enclosing cgroup of version %s applies, and its file cache is available',
  (_, own, folder, limit, usage, prefix) => {
    const files = {
      ...HOST,
      '/proc/self/cgroup': `${own}\n`,
      [`/sys/fs/cgroup/${folder}/${limit}`]: `${1_000 * MIB}\n`,
      [`/sys/fs/cgroup/${folder}/${usage}`]: `${900 * MIB}\n`,
      [`/sys/fs/cgroup/${folder}/memory.stat`]: `${prefix}inactive_file ${200 * MIB}\n${prefix}active_file ${50 * MIB}\n`,
    };
    expect(memoryOf(files)).toEqual({ totalMiB: 1_000, availableMiB: 350 });
  },
);

test('a cgroup’s cache of directory entries is available', () => {
  const files = {
    ...HOST,
    '/proc/self/cgroup': '0::/\n',
    '/sys/fs/cgroup/memory.max': `${1_000 * MIB}\n`,
    '/sys/fs/cgroup/memory.current': `${900 * MIB}\n`,
    '/sys/fs/cgroup/memory.stat': `slab_reclaimable ${300 * MIB}\nslab_unreclaimable ${50 * MIB}\n`,
  };
  expect(memoryOf(files)?.availableMiB).toBe(400);
});

test('the cache of ZFS is available, down to its minimum', () => {
  const arcstats = `name     type data\nc_min    4    ${250 * MIB}\nsize     4    ${3_000 * MIB}\nl2_size  4    9\n`;
  expect(memoryOf({ ...HOST, '/proc/spl/kstat/zfs/arcstats': arcstats })?.availableMiB).toBe(6_750);
});

test('free swap space is reported', () => {
  const files = { '/proc/meminfo': `${HOST['/proc/meminfo']}SwapFree:  2048000 kB\n` };
  expect(memoryOf(files)?.swapMiB).toBe(2_000);
});

test.runIf(process.platform === 'linux')(
  'without a jail, only a handler has a size before the first look',
  () => {
    const watch = new MemoryWatch();
    const sizeOf = (isHandler: boolean): number => {
      const ignore = (): void => undefined;
      const callbacks = { onOver: ignore, onMeasured: ignore, isPaused: () => false };
      const watched = { pid: process.pid, limitMiB: 4_096, count: undefined, isHandler, ...callbacks };
      const unwatch = watch.add(watched);
      const usedMiB = watch.measure(watched) ?? 0;
      unwatch();
      return usedMiB;
    };
    expect(sizeOf(true)).toBeGreaterThan(10);
    expect(sizeOf(false)).toBe(0);
  },
);

test('without /proc, the memory is unknown', () => {
  expect(memoryOf({})).toBeUndefined();
});

test.runIf(process.platform === 'linux').for([
  [10_000, 1],
  [100, 5],
])(
  'with %i MiB left for the jails, it is read %i times a second',
  async ([leftMiB, times], { onTestFinished }) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const watch = new MemoryWatch(() => leftMiB);
    const ignore = (): void => undefined;
    watch.add({
      pid: 0,
      limitMiB: 2,
      count: () => 1,
      onOver: ignore,
      onMeasured: ignore,
      isPaused: () => false,
    });
    watch.readHost();
    const reported: unknown[] = [];
    watch.onHostMemory = ({ jailsLeftMiB }) => void reported.push(jailsLeftMiB);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(reported).toEqual(Array.from({ length: times ?? 0 }, () => leftMiB));
  },
);

test('memory.high applies if it is below memory.max', () => {
  const files = {
    ...HOST,
    '/proc/self/cgroup': '0::/\n',
    '/sys/fs/cgroup/memory.max': `${2_000 * MIB}\n`,
    '/sys/fs/cgroup/memory.high': `${1_000 * MIB}\n`,
    '/sys/fs/cgroup/memory.current': `${900 * MIB}\n`,
  };
  expect(memoryOf(files)).toEqual({ totalMiB: 1_000, availableMiB: 100 });
});

test('mapped files count from a jail’s first work until it has been idle for 90 looks', () => {
  const mapped = new MappedFiles(() => 700);
  const after = (usedCpuMs: number, looks: number): number => {
    for (let n = 0; n < looks; n++) mapped.look(usedCpuMs);
    return mapped.mebibytes;
  };
  expect([after(500, 2), after(520, 1), after(521, 89), after(521, 1)]).toEqual([0, 700, 700, 0]);
});
