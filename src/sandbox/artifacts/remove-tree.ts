/** Removes a tree that sandboxes may have written to. */
import { execFile } from 'node:child_process';
import { chmod, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** Also removes read-only directories, which Go's module cache has. */
export async function removeTree(directory: string): Promise<void> {
  // Node's rm fills the thread pool with a call for each file, and starts would wait behind them. It removes
  // only what rm(1) leaves.
  await promisify(execFile)('/bin/rm', ['-rf', '--', directory]).catch(() => undefined);
  const options = { recursive: true, force: true, maxRetries: 3 } as const;
  try {
    await rm(directory, options);
  } catch {
    await makeWritable(directory);
    await rm(directory, options);
  }
}

async function makeWritable(directory: string): Promise<void> {
  await chmod(directory, 0o700);
  for (const entry of await readdir(directory, { withFileTypes: true }))
    if (entry.isDirectory()) await makeWritable(join(directory, entry.name));
}
