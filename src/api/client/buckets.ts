/**
 * Re-exports, for the command line, the rules for the S3 buckets in which backups are stored. For a restore,
 * the command line reads a bucket itself, and must interpret the objects' names as the leader does.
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
