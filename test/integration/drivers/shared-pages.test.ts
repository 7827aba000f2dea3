import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { MemoryWatch } from '../../../src/sandbox/process/memory/memory-watch.ts';

/** Holds 20 MB, and forks four children. All end with their input. */
const FORKS = 'model=$(printf "%20000000s"); for i in 1 2 3 4; do read -r <&0 & done; echo; wait';

test.runIf(process.platform === 'linux')(
  'without a jail, the pages that forked processes share count once',
  async ({ onTestFinished }) => {
    const child = spawn('bash', ['-c', FORKS]);
    onTestFinished(() => void child.stdin.end());
    await once(child.stdout, 'data');
    const usedMiB = await new Promise<number>((resolve) => {
      const callbacks = { onOver: resolve, onMeasured: resolve, isPaused: () => false };
      onTestFinished(
        new MemoryWatch().add({ pid: child.pid ?? 0, limitMiB: 1_024, count: undefined, ...callbacks }),
      );
    });
    expect(usedMiB).toBeGreaterThan(15);
    expect(usedMiB).toBeLessThan(90);
  },
);
