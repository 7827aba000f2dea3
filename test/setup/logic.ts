/**
 * Prepares a process that the files of the logic tests share.
 *
 * A file must restore the globals that it changes. Logic tests set no timeout, because their steps are
 * bounded. A call of `expect` is slow, so use `node:assert` in a hot loop.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { spawnSync } from 'node:child_process';
import { basename, delimiter, dirname } from 'node:path';
// It keeps the working directory of its import, which must not be a test's temporary one.
import 'esbuild';
import { afterAll, vi } from 'vitest';
import { findOnPath } from '../../src/os/machine.ts';
import { PolledFiles } from '../../src/os/polled-files.ts';

// Both last until the process ends, and would slow down all later files: the polls of certificates, and the
// hook on every promise.
const polls = vi.spyOn(PolledFiles.prototype, 'poll');
const storages = vi.spyOn(AsyncLocalStorage.prototype, 'run');
afterAll(() => {
  for (const storage of new Set(storages.mock.contexts)) (storage as AsyncLocalStorage<unknown>).disable();
  storages.mockClear();
  for (const poll of polls.mock.results) if (poll.type === 'return') poll.value();
});

// A version manager's shim needs several times the CPU of the interpreter that it starts.
if (basename(dirname(findOnPath('python3') ?? '')) === 'shims') {
  const { status, stdout } = spawnSync('python3', ['-Sc', 'import sys; print(sys.executable)'], {
    encoding: 'utf8',
  });
  if (status === 0) process.env['PATH'] = [dirname(stdout), process.env['PATH']].join(delimiter);
}
