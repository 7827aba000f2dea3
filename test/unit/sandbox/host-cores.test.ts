import { expect, test } from 'vitest';
import { hostCores } from '../../../src/os/host-cores.ts';

const coresOf = (own: string, files: Record<string, string>): number =>
  hostCores((file) => (file === '/proc/self/cgroup' ? own : (files[file] ?? '')), 16);

test.each([
  ['max 100000\n', 16],
  ['150000 100000\n', 2],
  ['10000 100000\n', 1],
  ['6400000 100000\n', 16],
])('with cgroup v2, an enclosing cpu.max of %j leaves %i of 16 cores', (max, cores) => {
  expect(coresOf('0::/service/worker\n', { '/sys/fs/cgroup/service/cpu.max': max })).toBe(cores);
});

test.each([
  ['-1\n', 16],
  ['300000\n', 3],
])('with cgroup v1, a container’s quota of %j leaves %i of 16 cores', (quota, cores) => {
  const files = {
    '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': quota,
    '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000\n',
  };
  expect(coresOf('5:cpuset:/\n3:cpu,cpuacct:/docker/abc\n', files)).toBe(cores);
});

test('without /proc, all cores count', () => {
  expect(coresOf('', {})).toBe(16);
});
