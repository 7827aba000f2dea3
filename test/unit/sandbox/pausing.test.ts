import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { sandboxId } from '../../../src/lib/ids.ts';
import { Freezer } from '../../../src/sandbox/jail/freezer.ts';
import { freezeWhenIdle } from '../../../src/sandbox/process/pausing.ts';
import { textOf } from '../../../src/os/kernel-files.ts';
import { SandboxLifecycle } from '../../../src/sandbox/process/sandbox-lifecycle.ts';
import { manualClock, temporaryDirectory } from './fixtures.ts';

test.runIf(process.platform === 'linux')(
  'with cgroup v1, a jail’s processes stop, continue, and end at SIGKILL while stopped',
  async () => {
    const child = spawn('sleep', ['600']);
    onTestFinished(() => void child.kill('SIGKILL'));
    const folder = temporaryDirectory();
    writeFileSync(join(folder, 'cgroup.procs'), `${child.pid}\n`);
    const isStopped = (): boolean => /^State:\tT/m.test(textOf(`/proc/${child.pid}/status`));
    const freezer = new Freezer(folder, false);
    freezer.freeze(undefined);
    await vi.waitUntil(isStopped);
    freezer.thaw();
    await vi.waitUntil(() => !isStopped());
    freezer.freeze(undefined);
    await vi.waitUntil(isStopped);
    child.kill('SIGKILL');
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
  },
);

test('a program is not paused on macOS, where its open streams are not visible', async () => {
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
  onTestFinished(() => platform.mockRestore());
  const clock = manualClock();
  const lifecycle = new SandboxLifecycle(sandboxId('a'), { clock, onLog: () => undefined });
  const program = { lifecycle, place: undefined, shim: undefined, port: 8080 };
  expect(await freezeWhenIdle(program, 1_000, clock)).toContain('only on Linux');
});
