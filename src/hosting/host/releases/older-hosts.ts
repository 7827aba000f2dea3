/**
 * Refuses to work with hosts that are older than the last release. A host's upgrade needs a running cluster,
 * so the only way leads through that release.
 */
import { isOlderRelease, olderReleaseError, type ApiClient } from '../../../api/client/client.ts';
import type { BatonError } from '../../../lib/errors.ts';
import { ClusterLink } from '../cluster-link.ts';
import { rootClient } from '../setup/founding.ts';
import { manifestOf } from './package-copy.ts';
import type { HostPaths } from '../paths.ts';
import { receivedFile, recordFile, type HostRecord } from '../record.ts';
import { previousLink } from './release.ts';

const olderHostError = (subject: string): BatonError => olderReleaseError(subject, { canStop: false });

/** An interrupted upgrade may return to the previous release, so that one counts too. */
export function demandRecentHost(paths: HostPaths): void {
  if (recordFile.read(paths)?.stage !== 'member') return;
  const versions = [paths.current, previousLink(paths)].map((release) => manifestOf(release).version ?? '');
  if (versions.some(isOlderRelease)) throw olderHostError('this host');
}

/** A cluster that does not respond passes, because the upgrade itself waits for it or fails. */
export async function demandRecentCluster(paths: HostPaths, record: HostRecord): Promise<void> {
  if (!record.isReplica) {
    const link = new ClusterLink(record, () => receivedFile.read(paths));
    return demandRecentReplica(link.client).finally(() => link.close());
  }
  const client = rootClient(paths, record);
  const hosts = await client
    .call('listHosts', {})
    .catch(() => undefined)
    .finally(() => client.close());
  const older = hosts?.rows.find(({ live, version }) => live && isOlderRelease(version));
  if (older !== undefined) throw olderHostError(`host ${older.address}`);
}

/**
 * UPGRADE(0.12): a client without an API token cannot read versions. But that release added this call, so an
 * older replica reports that it lacks the call, and any other that the token is missing. No preview has an
 * empty name, so the call changes nothing even where it needs no token.
 */
export async function demandRecentReplica(client: ApiClient): Promise<void> {
  if (await client.lacksCall('closePreview', { name: '', requestId: '' }))
    throw olderHostError('the cluster');
}
