/**
 * Opens the store of the volumes' backups, for the leader and for its jobs
 * (docs/internals/adr/0113-volume-backups.md). Each volume has a repository there, whose password is derived
 * from a seed and the volume's id. A worker gets only the password of the volume that it works on.
 */
import { createHmac } from 'node:crypto';
import { folderOf } from '../../core/backups/objects.ts';
import {
  repositoriesAmong,
  repositoryPath,
  type RepositoryName,
  type VolumeBackup,
} from '../../core/backups/repositories.ts';
import type { Encrypted } from '../../core/model/cluster/https.ts';
import type { Repository } from '../../core/model/cluster/job.ts';
import { volumeStoreOf, type BackupSchedule, type BucketPlace } from '../../core/model/cluster/upkeep.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import type { Bucket, BucketCredentials } from '../../ports/bucket.ts';
import { listBackups } from '../jobs/catalog.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { UpkeepEdits } from './edits.ts';

export interface StoreParts {
  readonly term: Leadership;
  readonly edits: UpkeepEdits;
}

export interface BucketAccess {
  readonly place: BucketPlace;
  readonly credentials: BucketCredentials;
}

export const encryptKey = ({ keys }: UpkeepEdits, { place, credentials }: BucketAccess): Encrypted =>
  keys.encrypt(`key for volumes at ${place.endpoint}`, JSON.stringify(credentials));

/** @throws BatonError `not-found` if the schedule has no store for volumes */
export function accessOf({ keys }: UpkeepEdits, schedule: BackupSchedule | undefined): BucketAccess {
  const store = volumeStoreOf(schedule);
  if (schedule === undefined || store === undefined)
    throw new BatonError('not-found', 'this cluster has no bucket for the backups of volumes', {
      hint: 'after the loss of a cluster, first run baton restore; otherwise name the bucket with baton backups enable --volumes',
    });
  const { endpoint, region } = schedule;
  const key = keys.decrypt(`key for volumes at ${endpoint}`, store.credentials);
  return {
    place: { endpoint, region, bucket: store.bucket, prefix: store.prefix },
    credentials: JSON.parse(key) as BucketCredentials,
  };
}

/** Works with the volumes' key. Its errors name that key's variables, and not those of the first key. */
export async function withVolumesKey<T>(
  { ports }: Leadership,
  { place, credentials }: BucketAccess,
  work: (bucket: Bucket) => Promise<T>,
): Promise<T> {
  const open = await ports.buckets?.();
  if (open === undefined) throw new BatonError('unsupported', 'this replica cannot use buckets');
  const controller = new AbortController();
  try {
    return await work(open(place, credentials, controller.signal));
  } catch (error) {
    if (!isBatonError(error)) throw error;
    const { code, message, hint = '', fields } = error;
    throw new BatonError(code, message.replace(/^AWS_/, 'BATON_VOLUMES_'), { hint, fields });
  } finally {
    controller.abort();
  }
}

/** Returns all that a job needs to open a repository of the stored schedule. */
export function repositoryOf(edits: UpkeepEdits, name: RepositoryName): Repository {
  const { place, credentials } = accessOf(edits, edits.table.schedule);
  const seed = edits.table.seeds.get(name.seed);
  if (seed === undefined)
    throw new BatonError('not-found', `this cluster lacks seed ${name.seed} of the volumes' passwords`, {
      hint: 'run baton backups enable, which creates a new one',
    });
  const secret = Buffer.from(edits.keys.decrypt(`seed ${seed.id}`, seed.secret), 'hex');
  const password = createHmac('sha256', secret).update(name.id).digest('hex');
  return { ...place, ...credentials, prefix: repositoryPath(place, name), password };
}

export interface Catalog {
  /** The oldest first. */
  readonly backups: readonly VolumeBackup[];
  /** The repositories whose seed this cluster lacks. */
  readonly closed: readonly RepositoryName[];
}

/** Lists the backups of all volumes, or of those with one name. */
export function readCatalog(
  { term, edits }: StoreParts,
  name?: string,
  access: BucketAccess = accessOf(edits, edits.table.schedule),
): Promise<Catalog> {
  const { place } = access;
  return withVolumesKey(term, access, async (bucket) => {
    const all = repositoriesAmong(await bucket.folders(folderOf(place)), place);
    const backups: VolumeBackup[] = [];
    const closed: RepositoryName[] = [];
    for (const repository of all) {
      if (name !== undefined && repository.name !== name) continue;
      if (!edits.table.seeds.has(repository.seed)) closed.push(repository);
      else
        for (const backup of await listBackups(bucket, repositoryPath(place, repository)))
          backups.push({ ...backup, repository });
    }
    return { backups: backups.sort((a, b) => a.createdMs - b.createdMs), closed };
  });
}
