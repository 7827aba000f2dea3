/**
 * Programs of conda-forge. They are linked statically or only against the C library, so they also run in the
 * machines.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { cached } from './roots.ts';
import { FOLDER, sh, words } from './steps.ts';

/** @param packages such as `coredns=1.12` @returns the directory with their programs */
export async function fromCondaForge(...packages: readonly string[]): Promise<string> {
  const prefix = await cached(`conda-forge ${packages.join(' ')}`, async () => {
    const folder = mkdtempSync(join(FOLDER, 'conda-'));
    await sh(`micromamba create --yes --quiet --root-prefix ${folder}/root --prefix ${folder}/prefix \
      --override-channels --channel conda-forge ${words(...packages)}`);
    return join(folder, 'prefix');
  });
  return join(prefix, 'bin');
}
