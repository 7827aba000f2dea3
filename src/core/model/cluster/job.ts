/**
 * A job is work on a volume that a worker does for the leader: a backup, a restore, or a probe of the store.
 * It runs baton's own program, and belongs to no function (docs/internals/adr/0112-volume-jobs.md). Each
 * volume has one restic repository, and a backup is one of its snapshots. Times are the cluster's wall clock.
 */
import type { ErrorCode } from '../../../lib/errors.ts';
import type { BucketPlace } from './upkeep.ts';

/** A place in an S3 store, with its key. It is sent only sealed, and never logged or stored. */
export interface JobStore extends BucketPlace {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Empty: there is none. */
  readonly sessionToken: string;
}

/** The repository of one volume. Its `prefix` is the whole path of the repository in the bucket. */
export interface Repository extends JobStore {
  readonly password: string;
}

/** A directory that the worker offers. The job fails unless both the name and the marker's id match. */
export interface JobVolume {
  readonly name: string;
  readonly id: string;
}

interface JobIdentity {
  /** Up to 200 characters. A worker starts no second job under an id that it remembers. */
  readonly id: string;
}

/** Uploads the volume, creates its repository if necessary, and then deletes older backups. */
export interface BackupJob extends JobIdentity {
  readonly kind: 'backup';
  readonly volume: JobVolume;
  readonly repository: Repository;
  /** The cluster's `BackupProgress.owner`. Backups of other owners are never deleted. */
  readonly owner: string;
  /** How many complete backups to keep, and how many incomplete ones beside them. */
  readonly keep: number;
}

/** Fills an empty directory, and checks its databases. It restores no marker, and writes no object. */
export interface RestoreJob extends JobIdentity {
  readonly kind: 'restore';
  /**
   * It may contain only its marker and `lost+found`. A failed job empties it again, if it can. Undefined: the
   * backup is only checked, in a temporary directory of the worker.
   */
  readonly volume: JobVolume | undefined;
  readonly repository: Repository;
  /** The cluster's `BackupProgress.owner`, which is empty if it has made no backup. */
  readonly owner: string;
  /**
   * The id of a backup, or its beginning. Undefined: the newest complete one, of any owner. The job then
   * fails if that may be of another cluster which has run at the same time.
   */
  readonly from?: string | undefined;
  /** The id that the marker gets as the last step, if all databases pass their check. */
  readonly markAs?: string | undefined;
}

/** Checks that a job's connection to the store gets a response. It needs no restic, and tests no key. */
export interface ProbeJob extends JobIdentity {
  readonly kind: 'probe';
  readonly endpoint: string;
}

export type Job = BackupJob | RestoreJob | ProbeJob;

export const JOB_PHASES = [
  'waiting', // for the worker's other jobs
  'fetching', // restic, at its first use
  'copying', // the databases
  'connecting',
  'locked', // another process has locked the repository
  'uploading',
  'pruning',
  'downloading',
  'checking', // the databases
] as const;

export interface JobProgress {
  readonly phase: (typeof JOB_PHASES)[number];
  /** Both count within the phase. A total of 0 is not known. */
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface StoredBackup {
  /** 64 hexadecimal digits. The first eight are enough for people. */
  readonly id: string;
  readonly createdMs: number;
  readonly isComplete: boolean;
}

export interface BackupResult {
  readonly kind: 'backup';
  readonly backup: StoredBackup;
  /** Why the backup is incomplete, in one line that names files. It is empty for a complete one. */
  readonly reason: string;
  /** The size of the volume's files, and the bytes that this backup has added to the repository. */
  readonly bytes: number;
  readonly uploadedBytes: number;
  /** The longest time for which the writers of a database without WAL were locked out, if any were. */
  readonly lock?: { readonly path: string; readonly ms: number } | undefined;
  /** Why older backups were not deleted, or empty. The next backup tries again. */
  readonly pruneFailure: string;
  /** The ids of the repository's incomplete backups, of all owners, before the older ones were deleted. */
  readonly incompleteIds: readonly string[];
}

export interface DatabaseCheck {
  /** Relative to the volume. */
  readonly path: string;
  /** `ok`, `unchecked`, or the fault in one line. */
  readonly check: string;
}

/** All files are restored and on disk. Whether a faulty database may serve is the caller's decision. */
export interface RestoreResult {
  readonly kind: 'restore';
  readonly backup: StoredBackup;
  readonly bytes: number;
  /** At most `MAX_LISTED_DATABASES`, with the faulty ones first. */
  readonly databases: readonly DatabaseCheck[];
}

export const MAX_LISTED_DATABASES = 500;

export type JobResult = BackupResult | RestoreResult | { readonly kind: 'probe' };

export type JobOutcome =
  | { readonly kind: 'done'; readonly result: JobResult }
  /** The code is `not-found` only if a restore finds no such repository or backup. The hint may be empty. */
  | { readonly kind: 'failed'; readonly code: ErrorCode; readonly reason: string; readonly hint: string }
  /** It was canceled, or its worker has stopped, restarted or been lost. That is no fault of the job. */
  | { readonly kind: 'interrupted'; readonly reason: string };

/** A job as its worker reports it. It contains no secret. */
export interface JobStatus {
  readonly id: string;
  readonly kind: Job['kind'];
  /** Undefined for a probe, and for a restore without one. */
  readonly volume?: JobVolume | undefined;
  /** When the worker accepted it. */
  readonly acceptedMs: number;
  readonly progress: JobProgress;
  /** Undefined until it has ended. */
  readonly outcome?: JobOutcome | undefined;
}

/** How the replicas reach the store. A job uses the same way. */
export interface StoreRoute {
  /** The URL of the proxy, which may contain a password. Empty: the connection is direct. */
  readonly proxy: string;
  /** The value of `NO_PROXY`. */
  readonly noProxy: string;
  /** Certificates in PEM that are trusted beside the public authorities. */
  readonly authorities: string;
}

export const DIRECT_ROUTE: StoreRoute = { proxy: '', noProxy: '', authorities: '' };

export const endpointOf = (job: Job): string => (job.kind === 'probe' ? job : job.repository).endpoint;

/** A request of the leader, which may be repeated. The reply has the status of its job, if that is known. */
export type JobRequest =
  /** Without an id, the reply has all jobs that the worker remembers. */
  | { readonly kind: 'list'; readonly id?: string | undefined }
  | { readonly kind: 'start'; readonly job: Job; readonly route: StoreRoute }
  | { readonly kind: 'cancel'; readonly id: string };
