/** `public-ports.json`: the ports that stand for 443 and 80 in a local cluster. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import type { LocalCluster } from '../../config/cluster.ts';
import { portField } from '../../config/common.ts';
import { load } from '../../config/parse.ts';
import { writeAtomically } from '../../os/atomic-file.ts';
import { isPortFree } from '../../os/ports.ts';
import { freePorts } from '../ports.ts';
import { loadHostAccess, ownPorts } from './host-access.ts';

const FILE = 'public-ports.json';

/** By data plane. */
type PublicPorts = Readonly<Record<string, { readonly httpsPort: number; readonly httpPort: number }>>;

const schema: z.ZodType<PublicPorts> = z.record(
  z.string(),
  z.strictObject({ httpsPort: portField, httpPort: portField }),
);

export function loadPublicPorts(directory: string): PublicPorts {
  const path = join(directory, FILE);
  return existsSync(path) ? load(() => schema, path) : {};
}

/** For a data plane that is about to start. It keeps its ports, unless another program has taken one. */
export async function assignPublicPorts(directory: string, cluster: LocalCluster, id: string): Promise<void> {
  const known = loadPublicPorts(directory);
  const own = ownPorts(cluster, loadHostAccess(directory, cluster));
  const isUsable = async (port: number): Promise<boolean> =>
    !own.includes(port) && isPortFree(cluster.host, port);
  const earlier = known[id];
  if (earlier !== undefined && (await isUsable(earlier.httpsPort)) && (await isUsable(earlier.httpPort)))
    return;
  const taken = new Set([...own, ...Object.values(known).flatMap((ports) => Object.values(ports))]);
  const [httpsPort, httpPort] = await freePorts(cluster.host, 2, taken);
  writeAtomically(
    join(directory, FILE),
    `${JSON.stringify({ ...known, [id]: { httpsPort, httpPort } }, null, 2)}\n`,
    { mode: 0o600 },
  );
}
