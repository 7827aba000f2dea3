/** Refuses to start processes of a local cluster beside replicas that are older than the last release. */
import { isOlderRelease, olderReleaseError } from '../../api/client/client.ts';
import { urlOf, type LocalCluster } from '../../config/cluster.ts';
import { processOf } from '../processes.ts';
import { clientIdentity } from './certificates.ts';
import { memberOf } from './members.ts';
import { getJson } from './readiness.ts';

/** @throws BatonError `unsupported` */
export async function demandRecentReplicas(directory: string, cluster: LocalCluster): Promise<void> {
  const running = cluster.replicas.filter(
    ({ id }) => processOf(memberOf(directory, cluster, id).directory) !== undefined,
  );
  const versions = running.map(async ({ http }) => {
    const url = `${urlOf(cluster, http)}/v1/replica`;
    const reply = await getJson(url, cluster.tokens.api, clientIdentity(directory, cluster));
    return (reply as { readonly version?: string } | undefined)?.version ?? '';
  });
  // `up` renews certificates that cannot be loaded.
  const known = await Promise.all(versions).catch(() => []);
  if (known.some(isOlderRelease)) throw olderReleaseError('the cluster');
}
