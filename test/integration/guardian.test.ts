/** Workers in containers that share /dev/shm and the path of their directories, and cannot see each other's processes. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Guardian } from '../../src/sandbox/process/guardian.ts';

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
