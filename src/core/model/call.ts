/**
 * The types of asynchronous calls, which are requests that are stored in a queue and run later (ADR 37). The
 * store has a record for each call. The leader assigns calls to data planes, which run them and write the
 * outcome. A call is open until it has ended, and a dead letter is one that has failed for good. In a roll
 * call, the leader asks a data plane which calls it has. core/calls has the decisions.
 */
import { functionUid, type DataPlaneId, type FunctionName, type FunctionUid } from '../../lib/ids.ts';
import type { Fence } from './fence.ts';

/** A call's id, in the form `<function uid in base 36>-<32 hex digits>`. */
export type CallId = string;

const CALL_ID = /^[1-9a-z][0-9a-z]{0,10}-[0-9a-f]{32}$/;

export const isCallId = (text: string): boolean => CALL_ID.test(text);
export const uidOfCall = (id: CallId): FunctionUid => functionUid(parseInt(id.slice(0, id.indexOf('-')), 36));

export const CALL_STATES = ['waiting', 'running', 'succeeded', 'failed', 'cancelled'] as const;
export type CallState = (typeof CALL_STATES)[number];

export const isOpen = ({ state }: Pick<CallHead, 'state'>): boolean =>
  state === 'waiting' || state === 'running';

/** The function key `async`, with defaults filled in for all fields but `maxBacklog`. */
export interface AsyncPolicy {
  /** The number of failed attempts after which a call is a dead letter at the latest. */
  readonly attempts: number;
  /** The pause after the first failure. It doubles with each further one, up to `maxBackoffMs`. */
  readonly backoffMs: number;
  readonly maxBackoffMs: number;
  /** No attempt starts later than this after the call was first due. */
  readonly maxAgeMs: number;
  /** How many of the function's calls may run at once, in the whole cluster. */
  readonly concurrency: number;
  readonly keepResultsMs: number;
  /**
   * The most open calls that the function may have. The default is `limits.callBacklog`. Its share of the
   * queue limits it too (shares.ts).
   */
  readonly maxBacklog: number | undefined;
  /**
   * The function that is called with the outcome of a call that has succeeded, or empty for none. `onFailure`
   * is the same for a dead letter.
   */
  readonly onSuccess: string;
  readonly onFailure: string;
}

export type AsyncSettings = { readonly [Key in keyof AsyncPolicy]?: AsyncPolicy[Key] | undefined } & {
  /**
   * If this is false, callers outside the cluster cannot ask for an asynchronous call. `async: false` is
   * short for that.
   */
  readonly external?: false | undefined;
};

export function asyncPolicy(set: AsyncSettings = {}): AsyncPolicy {
  const backoffMs = set.backoffMs ?? Math.min(1_000, set.maxBackoffMs ?? 1_000);
  return {
    attempts: set.attempts ?? 5,
    backoffMs,
    maxBackoffMs: set.maxBackoffMs ?? Math.max(backoffMs, 300_000),
    maxAgeMs: set.maxAgeMs ?? 86_400_000,
    concurrency: set.concurrency ?? 100,
    keepResultsMs: set.keepResultsMs ?? 86_400_000,
    maxBacklog: set.maxBacklog,
    onSuccess: set.onSuccess ?? '',
    onFailure: set.onFailure ?? '',
  };
}

export interface EndedAttempt {
  /** The attempt's number, from 1. */
  readonly attempt: number;
  readonly startedMs: number;
  readonly durationMs: number;
  /** The HTTP status, or 0 if the attempt was interrupted. */
  readonly status: number;
}

/** A call's record without its request and response. Times are wall-clock milliseconds. */
export interface CallHead {
  readonly id: CallId;
  /** The store's number of this record, or 0 before the first write. */
  readonly seq: number;
  readonly name: FunctionName;
  readonly state: CallState;
  readonly createdMs: number;
  /** The time from which the call's age counts. */
  readonly firstDueMs: number;
  /** When the next attempt may start. After the end, it is when the last one could. */
  readonly dueMs: number;
  /** The number of attempts that were started, except those that found no capacity. */
  readonly attempts: number;
  /** The number of attempts that count against the limit. One that was lost with its data plane does not. */
  readonly failures: number;
  /** The number of attempts that were lost with their data plane. */
  readonly losses: number;
  /** The size of the request body. */
  readonly bytes: number;
  /** The data plane that runs the call. It is empty unless the call is running. */
  readonly holder: DataPlaneId | '';
  /** The data plane that has accepted the call. It is absent for the leader's calls, and after a start. */
  readonly acceptor?: DataPlaneId | undefined;
  /**
   * A hash of the request, if it had an idempotency key. For a scheduled call, it identifies the schedule.
   */
  readonly fingerprint: string;
  /** The number of calls before this one in a chain of `onSuccess` and `onFailure`. */
  readonly depth: number;
  /** The function whose call began that chain. It is absent if this call did. */
  readonly origin?: FunctionUid | undefined;
  /** The size of the record. It is set only in records that were read by following the store's changes. */
  readonly storedBytes?: number | undefined;
  /**
   * The HTTP status of the last attempt that had a response, or 0 if there is none. It is 413 for a message
   * that was too large to store.
   */
  readonly status: number;
  /** Why the last attempt failed, or why the call was postponed, given up or cancelled. */
  readonly error: string;
  /** Whether the response's body was not stored, because it was too large or the queue was nearly full. */
  readonly isTruncated: boolean;
  /** When the call ended. It is 0 while the call is open. */
  readonly endedMs: number;
  /** Until when the ended call is shown. It is 0 while the call is open. */
  readonly keptUntilMs: number;
  /** The function that receives the call's outcome, or empty for none. */
  readonly next: string;
  /**
   * The numbers of earlier records of this call that the store still has. The leader removes them after the
   * call's end.
   */
  readonly leftovers: readonly number[];
  /** The call's last attempts, oldest first. */
  readonly history: readonly EndedAttempt[];
}

export type CallHeaders = readonly (readonly [name: string, value: string])[];

/**
 * Returns the headers of the calls that the leader makes. They cross no public network, and a site that
 * insists on HTTPS must not redirect them.
 */
export const ownHeaders = (name: FunctionName): CallHeaders => [
  ['host', name],
  ['x-forwarded-proto', 'https'],
];

export interface CallRequest {
  /** The function's name, or the address of one of its revisions. */
  readonly address: FunctionName;
  readonly method: string;
  readonly target: string;
  /** The headers, as the function receives them. */
  readonly headers: CallHeaders;
  readonly body: Uint8Array;
}

export interface CallResponse {
  readonly status: number;
  readonly headers: CallHeaders;
  readonly body: Uint8Array;
}

/**
 * An open call has the request, a succeeded one the response, a dead letter usually both, and a cancelled
 * call neither.
 */
export interface CallContent {
  readonly request?: CallRequest | undefined;
  readonly response?: CallResponse | undefined;
  /** In a dead letter, the last log lines of its last attempt. */
  readonly output?: readonly string[] | undefined;
}

/** A data plane asks the leader for the last lines of an attempt, before it writes the dead letter. */
export interface OutputRequest {
  readonly id: CallId;
  /** The sandbox of the attempt, or empty if it reached none. */
  readonly sandbox: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface AttemptOutput {
  readonly id: CallId;
  /** The log lines, or undefined if they cannot be read. */
  readonly lines: readonly string[] | undefined;
}

/** One record of a call. A data plane acts on it only while that record is the current one. */
export interface CallRef {
  readonly id: CallId;
  readonly seq: number;
}

/** A function that uses much of the queue, or is near its limit. */
export interface CrowdedFunction {
  readonly uid: FunctionUid;
  /** The number of the function's open calls. `bytes` is the size of their records. */
  readonly calls: number;
  readonly bytes: number;
}

/**
 * A quota on the queue for all functions with a prefix. `limit` is the most bytes that the records of their
 * open calls may take, and `bytes` is the present size.
 */
export interface QueueQuota {
  readonly prefix: string;
  readonly limit: number;
  readonly bytes: number;
}

/** The leader's counts of open calls, which data planes check before they accept another. */
export interface Backlogs {
  /** The counts include the store's records up to this number. */
  readonly seq: number;
  readonly total: number;
  readonly maxTotal: number;
  /** The size of the records of all open calls. */
  readonly bytes: number;
  /** The number of live data planes. */
  readonly dataPlanes: number;
  /** The counts of those functions that use much of the queue, or are near their limit. */
  readonly crowded: readonly CrowdedFunction[];
  /** This is absent if no quota limits the queue. */
  readonly quotas?: readonly QueueQuota[];
}

/** A message from the leader to one data plane. Any may be lost, and the next roll calls repair that. */
export interface CallOrders {
  readonly fence: Fence;
  readonly backlogs: Backlogs;
  readonly assigned: readonly CallRef[];
  /** The calls that have ended or run elsewhere, as of `backlogs.seq`. */
  readonly aborted: readonly CallId[];
  /** The calls that must not start. Those that have started continue. */
  readonly withdrawn: readonly CallId[];
  /** The calls that the data plane has reported as `awaited`, and that are no longer open. */
  readonly ended: readonly CallId[];
  /** Unless it is 0, the number of a roll call. The data plane replies with all calls that it has. */
  readonly round: number;
  /** The reply to `wantedOutput`. Such a message has no other content than its fence. */
  readonly output?: AttemptOutput | undefined;
}

/** An assignment that a data plane gave up without a write. */
export interface DroppedCall extends CallRef {
  /** Whether the store has no open record of the call. */
  readonly isGone: boolean;
}

/** A message from a data plane to the leader. */
export interface CallsReport {
  /** The roll call to which `held` is the reply, or 0 for none. */
  readonly round: number;
  /** All calls that the data plane has. */
  readonly held: readonly CallId[];
  readonly dropped: readonly DroppedCall[];
  /** The calls for whose end callers wait, each with the open record that the data plane has read. */
  readonly awaited: readonly CallRef[];
  readonly isStopping: boolean;
  /** A request for log lines. Such a report has no other content. */
  readonly wantedOutput?: OutputRequest | undefined;
}

/**
 * The reason why no reader gets the body of a call with `isTruncated`. Records of earlier releases still hold
 * its beginning.
 */
export const RESULT_NOT_KEPT: string =
  'the result was too large to keep: the queue stores up to 1 MiB, and no body while it is 90 % full; let the function store it elsewhere, and return its address';
