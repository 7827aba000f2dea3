/**
 * The interface that each table of the replicated state implements, and the result of a command. tables.ts
 * lists the tables. metadata-state.ts passes each committed command to the table of its kind, and builds
 * snapshots, backups and the state hash from all of them. That hash is a sum of `Lanes`, four 32-bit numbers,
 * so a table can update it row by row.
 */
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';
import type { Lanes } from '../../lib/lanes.ts';
import type { KeyChange } from '../model/functions/access.ts';
import type { FunctionRecord } from '../model/function.ts';
import type { BackupEntry, MetadataCommand, MetadataOutcome, RequestId } from '../model/metadata.ts';
import type { Quota } from '../model/cluster/quota.ts';
import type { ApiToken } from '../model/cluster/token.ts';

export type Mutation = Exclude<MetadataCommand, { kind: 'no-op' }>;

/**
 * One part of the replicated state. It is deterministic, and its rows are immutable: later commands affect no
 * snapshot and no backup. `Command` is the type of the commands that change it. `Snapshot` has its fields in
 * the snapshot of the whole state, whose names no other table may use.
 */
export interface ReplicatedTable<Command extends Mutation, Snapshot extends object> {
  /** The kinds of `Command`. */
  readonly kinds: readonly Command['kind'][];
  /** Applies the command at a log index. Retries do not reach the table. */
  apply(command: Command, index: number, bounds: MetadataLimits, clusterVersion?: number): Executed;
  /**
   * Returns 32 bits that distinguish a retry from another command with the same request id. They omit the id
   * and the values that a leader adds.
   */
  fingerprint(command: Command): number;
  snapshot(): Snapshot;
  /** Fills the empty table from a snapshot. */
  restore(snapshot: Snapshot): void;
  /**
   * Returns the table's share of the state hash. A new table returns zero while it is empty, so that replicas
   * of two releases agree during an upgrade.
   */
  hash(): Lanes;
  /**
   * Returns the commands that recreate its present rows in another cluster. A table may leave out some rows,
   * or all.
   */
  backup(): Iterable<BackupEntry>;
}

/** The request id of backup entries. A restore assigns real ones. */
export const NO_REQUEST: RequestId = { base: 0, nonce: '' };

export interface MetadataLimits {
  readonly functions: number;
  readonly requestIds: number;
  /** The default is `limits.hostRoutes`. */
  readonly hostRoutes?: number;
}

/** The change of one function at the log index `specIndex`. `record` is undefined if it was deleted. */
export interface FunctionChange {
  readonly uid: FunctionUid;
  readonly specIndex: number;
  readonly record: FunctionRecord | undefined;
  /** The function comes from a backup, so it has run before. This is not stored. */
  readonly isRestored?: true;
}

export interface TokenChange {
  readonly kind: 'token-created' | 'token-revoked';
  readonly token: ApiToken;
}

export interface SecretsChange {
  readonly name: FunctionName;
  readonly keys: readonly string[];
  /** This is false if only the staged secrets, which wait for the next deployment, have changed. */
  readonly isLive: boolean;
}

/** The result of a command. The leader uses the changes to update data planes and to record events. */
export interface Executed {
  readonly outcome: MetadataOutcome;
  readonly change?: FunctionChange | undefined;
  /**
   * The function's record, if only facts that the leader has observed have changed: the routes that last
   * served, or the Procfile lines that have finished.
   */
  readonly settledRecord?: FunctionRecord;
  readonly tokenChange?: TokenChange;
  readonly keyChange?: KeyChange;
  readonly secretsChange?: SecretsChange;
  readonly isHttpsChanged?: true;
  /** The changed quota. `quota` is undefined if it was deleted. */
  readonly quotaChange?: { readonly prefix: string; readonly quota: Quota | undefined };
}
