/** Without jails, a volume is a link in the tree of its revision. Removing a tree follows no link. */
import { existsSync, lstatSync, mkdirSync, readlinkSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { GrantedVolume } from '../../ports/sandbox-driver.ts';
import { demandApart, hasDeployed, pathInArtifact } from './mount-points.ts';
import { prepareVolume } from './scripts.ts';

/** In the tree: the deployed files that links have replaced. */
const ASIDE = '.baton-volumes';

export async function linkVolumes(tree: string, volumes: readonly GrantedVolume[]): Promise<void> {
  const points = volumes.map((volume) => ({
    volume,
    path: join(tree, pathInArtifact(tree, volume.path, volume)),
  }));
  demandApart(points);
  for (const { volume, path } of points) {
    const { source, isFile } = volume;
    mkdirSync(source === undefined && !isFile ? path : dirname(path), { recursive: true });
    // A temporary volume is the tree's own file or directory.
    if (source === undefined) continue;
    const deployed = join(tree, ASIDE, volume.name, 'deployed');
    const target = join(source.path, isFile ? basename(path) : '');
    mkdirSync(dirname(deployed), { recursive: true });
    if (hasDeployed(path, volume)) {
      rmSync(deployed, { recursive: true, force: true });
      for (const end of isFile ? ['-wal', '-journal'] : [])
        if (existsSync(path + end)) renameSync(path + end, deployed + end);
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
