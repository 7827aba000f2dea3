/**
 * The files that limit the CPU. A machine has the controller in one version only, so a directory stands in
 * for each.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { cpuHierarchy, CpuLimit } from '../../../chaos/faults/cpu-limit.ts';

let root: string;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'baton-cgroup-'))));
afterEach(() => rmSync(root, { recursive: true }));

const written = (file: string): string =>
  readFileSync(join(root, `baton-chaos-${process.pid}-r1`, file), 'utf8');

it('finds the hierarchy that has the cpu controller', () => {
  const unified = `cgroup2 ${root} cgroup2 rw 0 0`;
  const legacy = 'cgroup /c/cpuset cgroup rw,cpuset 0 0\ncgroup /c/cpu,cpuacct cgroup rw,cpu,cpuacct 0 0';
  writeFileSync(join(root, 'cgroup.controllers'), 'cpuset hugetlb\n');
  expect(cpuHierarchy(unified)).toBeUndefined();
  expect(cpuHierarchy(`${unified}\n${legacy}`)).toEqual({ root: '/c/cpu,cpuacct', version: 1 });
  writeFileSync(join(root, 'cgroup.controllers'), 'cpuset cpu io\n');
  expect(cpuHierarchy(unified)).toEqual({ root, version: 2 });
});

it('sets the quota of cgroup v1', () => {
  new CpuLimit('r1', 0.1, { root, version: 1 }).add(42);
  expect(['cpu.cfs_quota_us', 'cpu.cfs_period_us', 'cgroup.procs'].map(written)).toEqual([
    '10000',
    '100000',
    '42',
  ]);
});

it('enables the controller of cgroup v2, and sets its quota', () => {
  writeFileSync(join(root, 'cgroup.subtree_control'), 'cpuset memory\n');
  new CpuLimit('r1', 0.1, { root, version: 2 }).add(42);
  expect(['../cgroup.subtree_control', 'cpu.max', 'cgroup.procs'].map(written)).toEqual([
    '+cpu',
    '10000 100000',
    '42',
  ]);
});

it('refuses with the reason and the fix where it cannot create a cgroup', () => {
  expect(() => new CpuLimit('r1', 0.1, { root: join(root, 'missing'), version: 1 })).toThrow(
    expect.objectContaining({
      code: 'unsupported',
      message: expect.stringContaining('cannot limit the CPU: cannot create'),
      hint: expect.stringContaining('as root'),
    }),
  );
});
