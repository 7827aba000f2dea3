/** The replicated settings and progress of alerts and scheduled backups. Times are a leader's wall clock. */
import type { Encrypted } from './https.ts';

export const ALERT_FORMATS = ['json', 'slack', 'discord', 'text', 'alertmanager'] as const;
export type AlertFormat = (typeof ALERT_FORMATS)[number];

export interface Receiver {
  readonly name: string;
  readonly url: Encrypted;
  /** The scheme, host and port of the URL, which may be shown. */
  readonly origin: string;
  readonly format: AlertFormat | 'heartbeat';
  /** How long a problem must last; for a heartbeat, the time between two calls. */
  readonly afterMs: number;
  /** It came from a backup, and gets nothing until it is resumed. */
  readonly isPaused: boolean;
}

/** One problem, as a leader observes it. `kind` and `subject` identify it, while its message may change. */
export interface Finding {
  readonly kind: string;
  /** A host, process, function or receiver. Empty: the cluster. */
  readonly subject: string;
  readonly severity: 'critical' | 'warning';
  readonly message: string;
  readonly hint: string;
  /** The time that a new leader may need to find it again. */
  readonly relearnMs: number;
  /** Planned work causes it for up to this long, so it is not sent earlier. */
  readonly patienceMs?: number;
  /** It comes and goes, as in a crash loop. A shorter absence does not interrupt it. */
  readonly gapMs?: number;
  /** It is sent again when this rises. */
  readonly level?: number;
  /** It reports something that has happened, so it has no reminder and no message at its end. */
  readonly isNotice?: true;
}

export interface Alert extends Finding {
  /** `pending`: it has not lasted long enough. `due`: the receiver may not know its present state. `sent`: the receiver knows that it is open. */
  readonly phase: 'pending' | 'due' | 'sent';
  readonly sinceMs: number;
  /** 0: never. */
  readonly sentMs: number;
  /** How often it has returned or become worse. Each time doubles the wait for its next message. */
  readonly repeats: number;
  /** It became critical after it was due as a warning. */
  readonly wasWarning?: true;
}

/** Attempts that have failed in a row. */
export interface Failure {
  readonly count: number;
  readonly reason: string;
  readonly retryMs: number;
}

/** The state of one receiver's alerts, from which the next leader continues. */
export interface Ledger {
  readonly alerts: readonly Alert[];
  /** Alerts that have ended lately, oldest first. */
  readonly ended: readonly { readonly key: string; readonly atMs: number; readonly repeats: number }[];
  /** When the budget of messages is full again. */
  readonly refilledMs: number;
  readonly failure?: Failure | undefined;
}

export const EMPTY_LEDGER: Ledger = { alerts: [], ended: [], refilledMs: 0 };

export interface BucketPlace {
  readonly endpoint: string;
  readonly region: string;
  readonly bucket: string;
  /** Without a slash at either end. It may be empty. */
  readonly prefix: string;
}

export interface BackupSchedule extends BucketPlace {
  /** JSON of `BucketCredentials` (ports/bucket.ts). */
  readonly credentials: Encrypted;
  readonly cron: string;
  /** Absent: UTC. */
  readonly timeZone?: string;
  readonly keep: number;
  /** It came from a backup, and does not run until it is resumed. */
  readonly isPaused: boolean;
}

/** No backup contains this, so a restored cluster is another owner. */
export interface BackupProgress {
  /** A random id in the names of this cluster's objects. Empty before its first upload. */
  readonly owner: string;
  /** The start of the last verified backup in the bucket. */
  readonly coveredMs: number;
  /** The keys of uploads that were begun, and are neither verified nor removed. */
  readonly unverified: readonly string[];
  /** The settings of the upload in progress. A new leader that finds them cleans up after its predecessor. */
  readonly running?: BackupSchedule | undefined;
  readonly failure?: Failure | undefined;
  /** Why older backups could not be deleted. */
  readonly pruneFailure?: string | undefined;
}

export const NO_PROGRESS: BackupProgress = { owner: '', coveredMs: 0, unverified: [] };

/** Absent parts stay as they are. */
export interface UpkeepEdit {
  readonly receivers?: readonly Receiver[];
  /** The name of a receiver. */
  readonly removed?: string;
  readonly ledger?: Ledger & { readonly receiver: string };
  readonly schedule?: BackupSchedule | null;
  readonly progress?: BackupProgress;
  /** Of a scheduled or a manual backup. */
  readonly lastBackupMs?: number;
}
