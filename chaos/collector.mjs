/**
 * Loaded into a data plane or a replica (live-memory.ts). At SIGUSR2 it collects all garbage, and writes the
 * bytes that remain in use to a file.
 */
import { writeFileSync } from 'node:fs';

const file = new URL(import.meta.url).searchParams.get('file');

process.on('SIGUSR2', () => {
  // The memory of buffers is released after a collection, and at the latest before the next.
  for (let round = 0; round < 2; round++)
    globalThis.gc({ type: 'major', execution: 'sync', flavor: 'last-resort' });
  const { heapUsed, external } = process.memoryUsage();
  writeFileSync(file, String(heapUsed + external));
});
