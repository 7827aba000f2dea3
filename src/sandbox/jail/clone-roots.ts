/** Creates and removes the root directories of one template's clones (kernel/clone-mounts.ts). */
import { close, closeSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { CloneRoots } from '../clones/site.ts';
import { pathOfDescriptor, type Keeper } from './keeper.ts';
import type { WrittenFiles } from '../process/inspection/written-files.ts';

/**
 * @param namespace a descriptor of the jail's mount namespace; this closes it
 * @param sizeMiB of all that one clone writes
 */
export async function openCloneRoots(
  keeper: Keeper,
  namespace: number,
  sizeMiB: number,
  template: WrittenFiles,
): Promise<CloneRoots> {
  const folder = await keeper.call('mountCloneRoots', namespace).catch((error: unknown) => {
    closeSync(namespace);
    throw error;
  });
  return {
    make: (number) => keeper.call('mountCloneRoot', namespace, String(number), sizeMiB),
    written: (number) => template.ofClone(join(pathOfDescriptor(folder), String(number), 'layers/app')),
    // Unmounting waits for the kernel, so the keeper's thread does not do it. A root that stays goes with the
    // jail.
    remove: (number) => rmdir(join(pathOfDescriptor(folder), String(number))).catch(() => undefined),
    async close() {
      await promisify(close)(folder);
      await promisify(close)(namespace);
    },
  };
}
