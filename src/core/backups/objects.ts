/**
 * The backups in an S3 bucket: their names, the ones to delete, and the one to restore
 * (docs/internals/adr/0070-scheduled-backups.md). A name has the cluster's name, the time, and the owner.
 * That is a random id which tells clusters of one name apart, such as a restored one from its original, so
 * that each deletes only its own backups.
 */
import { BatonError } from '../../lib/errors.ts';
import type { BackupProgress, BucketPlace } from '../model/cluster/upkeep.ts';

export interface StoredObject {
  readonly key: string;
  readonly bytes: number;
  /** By the store's clock. */
  readonly modifiedMs?: number | undefined;
}

export interface BackupObject extends StoredObject {
  readonly cluster: string;
  readonly owner: string;
  readonly createdMs: number;
}

type Place = Pick<BucketPlace, 'bucket' | 'prefix'>;
/**
 * This cluster's id as an owner, and the keys of the backups that it has begun to write but has not verified.
 */
type Ownership = Pick<BackupProgress, 'owner' | 'unverified'>;

const NAME = /^([\w-]+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-([\da-f]{16})\.backup$/;

export const folderOf = ({ prefix }: Place): string => (prefix === '' ? '' : `${prefix}/`);
export const urlOf = ({ bucket, prefix }: Place, key: string = prefix): string => `s3://${bucket}/${key}`;

export const isSamePlace = (one: BucketPlace, other: BucketPlace | undefined): boolean =>
  one.endpoint === other?.endpoint && urlOf(one) === urlOf(other);

/**
 * Returns the backups among the objects, the oldest first. It ignores other objects, and those in deeper
 * folders.
 */
export function backupsAmong(objects: readonly StoredObject[], place: Place): BackupObject[] {
  const folder = folderOf(place);
  const backups = objects.flatMap(({ key, bytes }) => {
    const name = key.startsWith(folder) ? key.slice(folder.length) : '';
    const [, cluster = '', year, month, day, hour, minute, second, owner] = NAME.exec(name) ?? [];
    const createdMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    return owner === undefined || Number.isNaN(createdMs) ? [] : [{ key, bytes, cluster, owner, createdMs }];
  });
  return backups.sort((a, b) => a.createdMs - b.createdMs);
}

/**
 * Names the next backup. Its time is later than that of the owner's other backups, even if a clock was wrong.
 * So it overwrites none of them, and is the last to be deleted.
 */
export function nextBackup(
  place: Place,
  { cluster, owner, unverified }: Ownership & { readonly cluster: string },
  present: readonly BackupObject[],
  wallMs: number,
): Omit<BackupObject, 'bytes'> {
  const begun = backupsAmong(
    unverified.map((key) => ({ key, bytes: 0 })),
    place,
  );
  const createdMs = [...present, ...begun]
    .filter((one) => one.owner === owner)
    .reduce((latest, one) => Math.max(latest, one.createdMs + 1_000), wallMs - (wallMs % 1_000));
  const stamp = new Date(createdMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
  return { key: `${folderOf(place)}${cluster}-${stamp}-${owner}.backup`, cluster, owner, createdMs };
}

/** Returns the backups to delete, which are the owner's verified ones except the newest `keep`. */
export function expiredOf(
  backups: readonly BackupObject[],
  { owner, unverified }: Ownership,
  keep: number,
): BackupObject[] {
  return backups.filter((one) => one.owner === owner && !unverified.includes(one.key)).slice(0, -keep);
}

export interface Choice {
  readonly newest: BackupObject;
  /** The backup before the newest. */
  readonly previous: BackupObject | undefined;
  /** The newest backup of another cluster with the same name. */
  readonly ofOther: BackupObject | undefined;
}

/**
 * Chooses the backup to restore.
 * @throws BatonError `not-found` if there is none, and `conflict` if clusters of several names have backups
 * there
 */
export function chooseBackup(backups: readonly BackupObject[], place: Place): Choice {
  const newest = backups.at(-1);
  if (newest === undefined)
    throw new BatonError('not-found', `no backup at ${urlOf(place)}`, {
      hint: 'pass the bucket and the prefix of baton backups enable, or the full URL of one backup',
    });
  const foreign = backups.findLast(({ cluster }) => cluster !== newest.cluster);
  if (foreign !== undefined)
    throw new BatonError('conflict', `${urlOf(place)} has backups of several clusters`, {
      hint: `name one, such as ${urlOf(place, newest.key)} or ${urlOf(place, foreign.key)}`,
    });
  return {
    newest,
    previous: backups.at(-2),
    ofOther: backups.findLast(({ owner }) => owner !== newest.owner),
  };
}
