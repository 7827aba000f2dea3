/**
 * A durable, atomic write through the port `Files`, so that the simulator can crash a process between its
 * steps.
 */
import { dirname } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import type { Files } from '../../ports/files.ts';
import { nodeFiles } from './node-files.ts';

/** @throws BatonError `io` */
export async function writeDurably(
  path: string,
  content: Uint8Array | string,
  files: Files = nodeFiles,
): Promise<void> {
  const beside = `${path}.tmp`;
  try {
    files.makeFolder(dirname(path));
    const file = await files.open(beside, 'create');
    try {
      await file.write(Buffer.from(content));
      await file.datasync();
    } finally {
      await file.close();
    }
    await files.rename(beside, path);
    await files.syncFolder(dirname(path));
  } catch (cause) {
    throw new BatonError('io', `cannot write ${path}`, { fields: { path }, cause });
  }
}
