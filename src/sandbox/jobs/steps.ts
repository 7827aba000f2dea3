/**
 * The steps of a job, and the messages between the worker and the program that carries one out. Each step is
 * a process of its own, so that the ones that open a volume's databases have no secrets and no network. The
 * program reads its plan as one line of JSON from stdin, and stops when stdin ends.
 */
import type {
  BackupResult,
  DatabaseCheck,
  JobProgress,
  Repository,
  StoredBackup,
  StoreRoute,
} from '../../core/model/cluster/job.ts';
import type { ErrorCode } from '../../lib/errors.ts';

export interface Access {
  readonly repository: Repository;
  readonly route: StoreRoute;
}

export interface Steps {
  readonly probe: { input: { readonly endpoint: string; readonly route: StoreRoute }; output: null };
  /** Copies the volume's databases to the staging directory. */
  readonly copy: { input: null; output: Pick<BackupResult, 'lock'> };
  readonly upload: {
    input: Access & { readonly owner: string; readonly keep: number };
    output: Omit<BackupResult, 'kind' | 'lock'>;
  };
  readonly download: {
    input: Access & { readonly owner: string; readonly from: string | undefined };
    output: { readonly backup: StoredBackup; readonly bytes: number };
  };
  /** Checks the downloaded databases, and moves them to their paths. */
  readonly place: { input: { readonly markAs: string | undefined }; output: readonly DatabaseCheck[] };
  /** Empties the volume after a failed restore. */
  readonly clear: { input: null; output: null };
}

export type StepName = keyof Steps;

/** The surroundings of a step, with the paths that its process sees. */
export interface StepSite {
  readonly volume: string;
  /** A directory on the worker's disk, which all steps of a job share. */
  readonly stage: string;
  readonly restic: string;
  readonly isJailed: boolean;
  /** Whether its file locks are the same as those of functions. Under gVisor they are not. */
  readonly sharesLocks: boolean;
  /** The kernel's list of the worker's and the functions' locks (proc_locks(5)). It may be missing. */
  readonly locks: string;
}

export interface StepPlan<Name extends StepName = StepName> {
  readonly name: Name;
  readonly input: Steps[Name]['input'];
  readonly site: StepSite;
}

/** One line of the program's stdout. */
export type StepMessage =
  | { readonly progress: JobProgress }
  | { readonly output: unknown }
  | {
      readonly error: {
        readonly code: ErrorCode;
        readonly message: string;
        readonly hint?: string | undefined;
      };
    };
