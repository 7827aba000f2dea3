import { expect, test, vi } from 'vitest';
import { hostMemory } from '../../../src/sandbox/process/host-memory.ts';
import { MemoryWatch } from '../../../src/sandbox/process/memory-watch.ts';

const MIB = 1_048_576;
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

test('without /proc, the memory is unknown', () => {
  expect(memoryOf({})).toBeUndefined();
});

test.runIf(process.platform === 'linux')(
  'it is reported each second, only while a sandbox is paused',
  async ({ onTestFinished }) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const watch = new MemoryWatch();
    const reported: number[] = [];
    watch.onHostMemory = ({ availableMiB }) => void reported.push(availableMiB);
    let isPaused = false;
    watch.add({
      pid: 0,
      limitMiB: 2,
      count: () => 1,
      onOver: () => undefined,
      onMeasured: () => undefined,
      isPaused: () => isPaused,
    });
    await vi.advanceTimersByTimeAsync(2_000);
    isPaused = true;
    await vi.advanceTimersByTimeAsync(2_000);
    expect(reported.map(Math.sign)).toEqual([1, 1]);
  },
);
