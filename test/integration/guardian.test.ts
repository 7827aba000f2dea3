import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Guardian, MARK } from '../../src/sandbox/process/guardian.ts';

const BUSYBOX = ['/usr/bin/busybox', '/bin/busybox'].find((path) => existsSync(path));

it.runIf(BUSYBOX)('ends the processes with its mark, and no others, with BusyBox’s tools', async () => {
  const tools = mkdtempSync(join(tmpdir(), 'baton-busybox-'));
  onTestFinished(() => rmSync(tools, { recursive: true }));
  for (const name of ['grep', 'cut', 'cat', 'sleep', 'rm', 'rmdir']) symlinkSync(BUSYBOX!, join(tools, name));
  vi.stubEnv('PATH', tools);
  const guardian = new Guardian({ directory: tools });
  vi.unstubAllEnvs();
  const start = (env: Record<string, string>) => {
    const child = spawn(BUSYBOX!, ['sleep', '60'], { env: { FIRST: '1', ...env, LAST: '1' } });
    onTestFinished(() => void child.kill('SIGKILL'));
    return child;
  };
  const sandbox = start({ [MARK]: guardian.mark });
  const bystander = start({ COPY: `${MARK}=${guardian.mark}` });
  await guardian.release();
  await expect.poll(() => sandbox.signalCode).toBe('SIGKILL');
  expect(bystander.signalCode).toBeNull();
});

// Workers in containers share /dev/shm and the path of their directories, and cannot see each other's
// processes.
it.runIf(process.platform === 'linux')(
  'a worker sweeps its own earlier folder, and not that of another volume (GU5)',
  async () => {
    const root = mkdtempSync(join(tmpdir(), 'baton-guardian-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const directory = join(root, 'state');
    const leaveFolder = async (): Promise<string> => {
      mkdirSync(directory);
      const unseen = new Guardian({ directory });
      await unseen.release();
      mkdirSync(unseen.memory);
      onTestFinished(() => rmSync(unseen.memory, { recursive: true, force: true }));
      return unseen.memory;
    };
    const foreign = await leaveFolder();
    renameSync(directory, join(root, 'other'));
    const own = await leaveFolder();
    const guardian = new Guardian({ directory });
    await guardian.sweepEarlierIncarnations();
    await guardian.release();
    expect([existsSync(foreign), existsSync(own)]).toEqual([true, false]);
  },
);
