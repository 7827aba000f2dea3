import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { largeTemporaryDirectory } from '../../../src/os/temporary.ts';

afterEach(() => void vi.unstubAllEnvs());

it.each(['/tmp', '/dev/shm', '/absent'])('large data does not go to a TMPDIR of %s', (directory) => {
  vi.stubEnv('TMPDIR', directory);
  expect(largeTemporaryDirectory()).not.toBe(directory);
});

it('large data goes to any other TMPDIR on a disk', () => {
  const directory = mkdtempSync(join(largeTemporaryDirectory(), 'baton-test-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  vi.stubEnv('TMPDIR', directory);
  expect(largeTemporaryDirectory()).toBe(directory);
});
