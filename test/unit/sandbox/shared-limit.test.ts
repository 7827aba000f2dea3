/** Sandboxes without jails under their worker's memory limit. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { nextCheckMs, sandboxToKill } from '../../../src/core/worker/shared-limit.ts';
import { SharedLimitWatch } from '../../../src/sandbox/process/memory/shared-limit-watch.ts';

it.each([
  ['none while there is room', 3_700, { a: 1_700, b: 1_800 }, undefined],
  ['the largest near the limit', 3_800, { a: 900, b: 1_000, c: 900, d: 800 }, 'b'],
  ['none if other programs use most of the memory', 4_000, { a: 900 }, undefined],
])('kills %s', (_case, usedMiB, sizes, killed) => {
  expect(sandboxToKill({ limitMiB: 4_096, usedMiB }, new Map(Object.entries(sizes)))).toBe(killed);
});

it('checks more often near the limit', () => {
  expect(nextCheckMs({ limitMiB: 4_096, usedMiB: 200 })).toBeGreaterThan(1_000);
  expect(nextCheckMs({ limitMiB: 4_096, usedMiB: 3_700 })).toBe(50);
});

it('finds the largest process, and gives it the reason', async () => {
  let usedMiB = 0;
  const watch = new SharedLimitWatch(() => [{ path: '/', limitMiB: 100, usedMiB: () => usedMiB }]);
  const reasons: string[] = [];
  for (const sizeMiB of [1, 64]) {
    const script = `globalThis.kept = Buffer.alloc(${sizeMiB} << 20, 1); console.log(); process.stdin.resume()`;
    const child = spawn(process.execPath, ['--eval', script]);
    onTestFinished(() => void child.kill());
    await once(child.stdout, 'data');
    const punish = ({ reason }: { reason: string }): void => {
      reasons.push(`${sizeMiB}: ${reason}`);
      usedMiB -= sizeMiB;
    };
    watch.add(child.pid ?? 0, { over: once(child, 'exit'), punish });
  }
  usedMiB = 95;
  await expect
    .poll(() => reasons, { timeout: 10_000 })
    .toEqual([expect.stringContaining('64: its worker was near its memory limit of 100 MiB')]);
});
