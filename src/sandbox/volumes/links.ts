/** Without jails, a volume is a link in the tree of its revision. Removing a tree follows no link. */
import { lstatSync, mkdirSync, readlinkSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { GrantedVolume } from '../../ports/sandbox-driver.ts';
import { demandApart, hasDeployed, pathInArtifact } from './mount-points.ts';
import { prepareVolume } from './scripts.ts';

/** In the tree: the deployed files that links have replaced, and the directories of temporary volumes. */
const ASIDE = '.baton-volumes';

export async function linkVolumes(tree: string, volumes: readonly GrantedVolume[]): Promise<void> {
  const points = volumes.map((volume) => ({
    volume,
    path: join(tree, pathInArtifact(tree, volume.path, volume)),
  }));
  demandApart(points);
  for (const { volume, path } of points) {
    const deployed = join(tree, ASIDE, volume.name, 'deployed');
    const temporary = join(tree, ASIDE, volume.name, 'temporary');
    const target = join(volume.source?.path ?? temporary, volume.isFile ? basename(path) : '');
    for (const directory of [temporary, dirname(path)]) mkdirSync(directory, { recursive: true });
    if (hasDeployed(path, volume)) {
      rmSync(deployed, { recursive: true, force: true });
      renameSync(path, deployed);
    }
    // Running sandboxes use the link, so it stays if it is right.
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined || readlinkSync(path) !== target) {
      symlinkSync(target, `${deployed}.link`);
      renameSync(`${deployed}.link`, path);
    }
    await prepareVolume(volume, hasDeployed(deployed, volume) ? deployed : '');
  }
}
