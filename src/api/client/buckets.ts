/**
 * Re-exports the rules for buckets of backups, for the command line. For a restore it reads a bucket itself,
 * and must interpret the objects' names as the leader does.
 */
export {
  backupsAmong,
  chooseBackup,
  folderOf,
  urlOf,
  type Choice,
  type StoredObject,
} from '../../core/backups/objects.ts';
export type { BucketPlace } from '../../core/model/cluster/upkeep.ts';
export type { Bucket, BucketCredentials } from '../../ports/bucket.ts';
export {
  parseCredentials,
  parsePlace,
  SCHEDULE_DEFAULTS,
  storedBackupView,
} from '../resources/backups/backup-schedule.ts';
