/**
 * The repositories of volumes in an S3 bucket: their names, and the backup to restore
 * (docs/internals/adr/0113-volume-backups.md). A repository is the folder in which restic keeps the backups
 * of one volume. It is named NAME.ID.SEED, after the volume, the id of its data, and the seed from which its
 * password is derived. No part contains a dot.
 */
import { BatonError } from '../../lib/errors.ts';
import type { StoredBackup } from '../model/cluster/job.ts';
import type { BucketPlace } from '../model/cluster/upkeep.ts';
import { folderOf } from './objects.ts';

type Place = Pick<BucketPlace, 'bucket' | 'prefix'>;

export interface RepositoryName {
  readonly name: string;
  readonly id: string;
  /** The id of the seed. */
  readonly seed: string;
}

export interface VolumeBackup extends StoredBackup {
  readonly repository: RepositoryName;
}

const NAME = /^([a-z\d-]+)\.([\w-]+)\.([\da-f]{16})\/$/;

export const repositoryPath = (place: Place, { name, id, seed }: RepositoryName): string =>
  `${folderOf(place)}${name}.${id}.${seed}`;

/** Returns the repositories among the folders directly below the prefix. */
export function repositoriesAmong(folders: readonly string[], place: Place): RepositoryName[] {
  return folders.flatMap((folder) => {
    const [, name, id = '', seed = ''] = NAME.exec(folder.slice(folderOf(place).length)) ?? [];
    return name === undefined ? [] : [{ name, id, seed }];
  });
}

export interface Wanted {
  readonly name: string;
  /** The beginning of a backup's id, or empty for the newest. */
  readonly from: string;
  /** The ids of the data that functions mount under this name. */
  readonly boundIds: readonly string[];
  /** The ids that workers offer under this name. */
  readonly offeredIds: readonly string[];
}

/**
 * Chooses the backup to restore. A name may have had several volumes. The data that functions need comes
 * first, and then the data that is offered. So the backup of a new, empty volume never replaces the old data.
 * @param backups those of this name, the oldest first
 * @throws BatonError `not-found`; `conflict` if the choice is not clear
 */
export function chooseVolumeBackup(backups: readonly VolumeBackup[], wanted: Wanted): VolumeBackup {
  const { name, from, boundIds, offeredIds } = wanted;
  const hint = 'baton backups list shows the backups; name one with --from';
  const among = (ids: readonly string[]): VolumeBackup[] =>
    backups.filter(({ repository }) => ids.includes(repository.id));
  const ofOffers = among(offeredIds);
  const unnamed = boundIds.length > 0 ? among(boundIds) : ofOffers.length > 0 ? ofOffers : backups;
  const found = from === '' ? unnamed : backups.filter(({ id }) => id.startsWith(from));
  if (found.length === 0) {
    const which =
      from === '' ? (backups.length > 0 ? ' of the data that its functions use' : '') : ` ${from}`;
    throw new BatonError('not-found', `volume ${name} has no backup${which}`, { hint });
  }
  if (from !== '' && found.length > 1)
    throw new BatonError('conflict', `several backups of volume ${name} begin with ${from}`, { hint });
  if (new Set(found.map(({ repository }) => repository.id)).size > 1)
    throw new BatonError('conflict', `several volumes named ${name} have backups`, { hint });
  const chosen = found.findLast(({ isComplete }) => from !== '' || isComplete);
  if (chosen !== undefined) return chosen;
  throw new BatonError('not-found', `volume ${name} has only incomplete backups`, { hint });
}

export interface OwnedBackup extends StoredBackup {
  /** The id of the cluster that has made it. */
  readonly owner: string;
}

/**
 * A restored cluster writes to the repositories of its original. If both have run, the newest backup may lack
 * the data of the other one. It is safe if it is this cluster's own, or if this cluster has none and the
 * owners have followed each other.
 * @param backups the complete ones of a repository, the oldest first
 * @throws BatonError `conflict`
 */
export function demandOneHistory(backups: readonly OwnedBackup[], own: string): void {
  const newest = backups.at(-1);
  if (newest === undefined || newest.owner === own) return;
  const since = backups.slice(backups.findIndex(({ owner }) => owner === newest.owner));
  const rival =
    backups.findLast(({ owner }) => owner === own) ?? since.findLast(({ owner }) => owner !== newest.owner);
  if (rival === undefined) return;
  const [first, second] = [newest, rival].map(
    ({ id, owner }) => `${id.slice(0, 8)} of ${owner === own ? 'this cluster' : `cluster ${owner}`}`,
  );
  throw new BatonError(
    'conflict',
    `two clusters have backed it up, and their newest are ${first} and ${second}`,
    {
      hint: 'name one with --from; in baton backups list, each backup of a cluster ends in its id',
    },
  );
}
