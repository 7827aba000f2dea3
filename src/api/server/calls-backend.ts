/**
 * The part of the API's backend (backend.ts) for asynchronous calls, which operations.ts implements on the
 * leader. Such calls are stored in the queue, a NATS stream. A call is open until it has ended, a function's
 * backlog is its open calls, and a dead letter is a call that has failed for good.
 */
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
  /** The number of functions whose new calls are refused. */
  readonly fullBacklogs: number;
  readonly fullFunctions: string[];
  readonly bytes: number;
  /** The queue's size limit, or 0 if that is not known. */
  readonly maxBytes: number;
}

export interface CallQuery {
  /** The function whose calls to list, or undefined for all functions. */
  readonly uid: FunctionUid | undefined;
  /** Whether to list only dead letters. */
  readonly isFailed: boolean;
  readonly limit: number;
  /**
   * The cursor from the previous page. Only ended calls before it are then listed. With 0, the list starts
   * with the open calls.
   */
  readonly before: number;
  /** Only the calls of functions whose names begin with this are listed. */
  readonly prefix: string;
}

export interface UsageRow extends FunctionUse {
  readonly name: FunctionName;
  /** Whether the function's new calls are refused. */
  readonly isFull: boolean;
}

/** The calls that a purge deletes. `failed` selects only dead letters. */
export type PurgeScope = 'all' | 'ended' | 'failed';

export interface Purged {
  readonly open: number;
  readonly results: number;
  readonly deadLetters: number;
}

export interface CallsBackend {
  /**
   * Returns the state of the queue.
   * @param waitMs how long to wait for a new check of the store. After that, the last one counts
   */
  status(waitMs?: number): Promise<QueueView>;
  /**
   * Returns a function's backlog. It is undefined if the function has no open calls and is not paused, or if
   * the leader is still reading the queue.
   */
  backlog(uid: FunctionUid): (QueueFigures & { readonly paused: boolean }) | undefined;
  /**
   * Returns the backlogs of the functions that have open calls. There are none while the leader is still
   * reading the queue.
   */
  backlogs(): (QueueFigures & { readonly name: FunctionName; readonly paused: boolean })[];
  /**
   * Returns the use of the queue by each function that has records. It is incomplete while a new leader is
   * still counting.
   */
  usage(): { readonly rows: readonly UsageRow[]; readonly isComplete: boolean };
  /**
   * Lists the open calls, oldest first, and then those that have succeeded or failed, latest first. Cancelled
   * calls are not listed. The result's `before` is 0 if there are no more ended calls.
   */
  list(query: CallQuery): Promise<{ readonly rows: readonly CallHead[]; readonly before: number }>;
  read(id: CallId): Promise<{ readonly head: CallHead; readonly content: CallContent } | undefined>;
  /**
   * Cancels a call.
   * @throws BatonError `conflict` if it has succeeded or failed
   */
  cancel(head: CallHead, why: string): Promise<CallHead>;
  /**
   * Cancels one batch of the calls that were open at `until`, where 0 means now. The result's `until` is 0
   * after the last batch.
   */
  cancelAll(
    fn: FunctionRecord,
    until: number,
  ): Promise<{ readonly canceled: number; readonly until: number }>;
  purge(fn: FunctionRecord, scope: PurgeScope): Promise<Purged>;
  /**
   * Queues a dead letter again.
   * @throws BatonError `conflict` if the call is no dead letter; `no-capacity`
   */
  retry(id: CallId): Promise<CallHead>;
  /**
   * Retries one batch of the dead letters up to `until`, where 0 means those that exist now. The result's
   * `until` is 0 after the last batch.
   */
  retryFailed(
    fn: FunctionRecord,
    until: number,
  ): Promise<{ readonly retried: number; readonly until: number }>;
  setPaused(uid: FunctionUid, isPaused: boolean): Promise<void>;
  /**
   * Returns the number of cancelled calls of a function that was just deleted, after a short wait for the
   * cancellations. It is undefined if the queue is not available.
   */
  cancelledOf(uid: FunctionUid): Promise<number | undefined>;
}
