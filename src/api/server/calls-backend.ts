/** The part of the API's backend for asynchronous calls. Leader only. */
import type { QueueFigures } from '../../core/calls/queue.ts';
import type { FunctionUse } from '../../core/calls/usage.ts';
import type { CallContent, CallHead, CallId } from '../../core/model/call.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';

export interface QueueState {
  readonly state:
    | 'ok'
    | 'starting'
    | 'unsupported'
    | 'unavailable'
    | 'failing'
    | 'degraded'
    | 'full'
    | 'lost'
    | 'rewound'
    | 'stalled';
  readonly isProblem: boolean;
  readonly message: string;
  readonly hint: string;
}

export interface QueueView extends QueueState {
  readonly backlog: number;
  /** Functions whose new calls are refused. */
  readonly fullBacklogs: number;
  readonly fullFunctions: string[];
  readonly bytes: number;
  /** 0: not known. */
  readonly maxBytes: number;
}

export interface CallQuery {
  /** Undefined: all functions. */
  readonly uid: FunctionUid | undefined;
  readonly isFailed: boolean;
  readonly limit: number;
  /** Only ended calls, before this cursor; 0: from the start. */
  readonly before: number;
  /** Only functions whose names begin with this. */
  readonly prefix: string;
}

export interface UsageRow extends FunctionUse {
  readonly name: FunctionName;
  /** Its new calls are refused. */
  readonly isFull: boolean;
}

/** `failed`: only dead letters. */
export type PurgeScope = 'all' | 'ended' | 'failed';

export interface Purged {
  readonly open: number;
  readonly results: number;
  readonly deadLetters: number;
}

export interface CallsBackend {
  /** @param waitMs for a new check of the store; after that, the last one counts */
  status(waitMs?: number): Promise<QueueView>;
  /** Undefined: it has no open calls and is not paused, or the leader is still reading the queue. */
  backlog(uid: FunctionUid): (QueueFigures & { readonly paused: boolean }) | undefined;
  /** Of all functions that have open calls. */
  backlogs(): (QueueFigures & { readonly name: FunctionName; readonly paused: boolean })[];
  /** Of all functions that have records. It is incomplete while a new leader is still counting. */
  usage(): { readonly rows: readonly UsageRow[]; readonly isComplete: boolean };
  /** Open calls, oldest first; then ended ones, latest first. @returns `before` is 0 if there are no more ended calls */
  list(query: CallQuery): Promise<{ readonly rows: readonly CallHead[]; readonly before: number }>;
  read(id: CallId): Promise<{ readonly head: CallHead; readonly content: CallContent } | undefined>;
  /** @throws BatonError `conflict` if it has succeeded or failed */
  cancel(head: CallHead, why: string): Promise<CallHead>;
  /** One batch of the calls that were open at `until`; 0: now. @returns `until` is 0 after the last batch */
  cancelAll(
    fn: FunctionRecord,
    until: number,
  ): Promise<{ readonly canceled: number; readonly until: number }>;
  purge(fn: FunctionRecord, scope: PurgeScope): Promise<Purged>;
  /** @throws BatonError `conflict` unless it is a dead letter; `no-capacity` */
  retry(id: CallId): Promise<CallHead>;
  /** One batch of the dead letters up to `until`; 0: those that exist now. @returns `until` is 0 after the last batch */
  retryFailed(
    fn: FunctionRecord,
    until: number,
  ): Promise<{ readonly retried: number; readonly until: number }>;
  setPaused(uid: FunctionUid, isPaused: boolean): Promise<void>;
  /** For a function that was just deleted: waits a little for the cancellations. Undefined: the queue is not available. */
  cancelledOf(uid: FunctionUid): Promise<number | undefined>;
}
