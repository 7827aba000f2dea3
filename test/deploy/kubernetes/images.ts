/** The nodes' images. They are unpacked once, and each node gets hard links of containerd's files. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxImage } from '../docker.ts';
import { eventually, FOLDER, sh } from '../steps.ts';
import { boot, daemon } from './machines.ts';

export const PAUSE_IMAGE = 'pause:1';
export const STORE = '/var/lib/containerd';

const ADDRESS = '192.0.2.200';
/** The manual's example. Nodes have baton's image under this name too, so they never pull it. */
const REGISTRY = 'registry.example.com';
const CTR = 'ctr --namespace k8s.io';

/** @param images archives @returns the directory of a containerd that has them */
export async function unpack(images: readonly string[]): Promise<string> {
  const pause = await busyboxImage(
    PAUSE_IMAGE,
    'ENTRYPOINT ["sh", "-c", "trap exit TERM INT; sleep 9999999 & wait"]',
  );
  const archives = [pause, ...images].map((source, index) => ({ source, target: `/images/${index}.tar` }));
  const store = mkdtempSync(join(FOLDER, 'images-'));
  const { machine } = await boot(ADDRESS, [{ source: store, target: STORE, isWritable: true }, ...archives]);
  await machine.sh(daemon('containerd', 'containerd'));
  await eventually(() => machine.sh('ctr version'));
  await machine.sh(`for archive in /images/*; do ${CTR} images import $archive; done
    for name in $(${CTR} images list --quiet | grep library/baton:); do
      ${CTR} images tag $name ${REGISTRY}/$(basename $name)
    done`);
  await machine.stop('SIGKILL');
  return store;
}

/** Only the databases change afterwards, so only they are real copies. */
export const copyStore = (from: string, to: string): Promise<string> =>
  sh(`mkdir -p ${to}; cp -al ${from}/. ${to}; cd ${from}
    cp --parents --remove-destination */*.db ${to}`);
