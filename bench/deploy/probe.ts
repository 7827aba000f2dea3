/**
 * Loaded into the command line of either release. It reports the time of the project's own build, and the
 * peak memory.
 */
import type { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { isMainThread } from 'node:worker_threads';

export interface Probed {
  readonly buildMs: number;
  readonly memoryMiB: number;
}

let buildMs = 0;

subscribe('child_process', (message) => {
  const { process: child } = message as { readonly process: ChildProcess };
  const beganMs = performance.now();
  child.once('exit', () => {
    if (child.spawnargs.includes('manage.py')) buildMs += performance.now() - beganMs;
  });
});

process.once('exit', () => {
  const probed: Probed = { buildMs, memoryMiB: process.resourceUsage().maxRSS / 1_024 };
  if (isMainThread) process.stdout.write(`\n${JSON.stringify(probed)}`);
});
