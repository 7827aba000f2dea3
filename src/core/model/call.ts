/** Asynchronous calls: their stored records, and the messages between the leader and the data planes that run them (ADR 37). */
import { functionUid, type DataPlaneId, type FunctionName, type FunctionUid } from '../../lib/ids.ts';
import type { Fence } from './fence.ts';

/** `<function uid in base 36>-<32 hex digits>`. */
export type CallId = string;

const CALL_ID = /^[1-9a-z][0-9a-z]{0,10}-[0-9a-f]{32}$/;

export const isCallId = (text: string): boolean => CALL_ID.test(text);
export const uidOfCall = (id: CallId): FunctionUid => functionUid(parseInt(id.slice(0, id.indexOf('-')), 36));

export const CALL_STATES = ['waiting', 'running', 'succeeded', 'failed', 'cancelled'] as const;
export type CallState = (typeof CALL_STATES)[number];

export const isOpen = ({ state }: Pick<CallHead, 'state'>): boolean =>
  state === 'waiting' || state === 'running';

/** The function key `async`. */
export interface AsyncPolicy {
  /** Failed attempts after which a call is a dead letter. */
  readonly attempts: number;
  /** Pause after the first failure. It doubles with each further one, up to `maxBackoffMs`. */
  readonly backoffMs: number;
  readonly maxBackoffMs: number;
  /** No attempt starts later than this after the call was first due. */
  readonly maxAgeMs: number;
  /** Calls that run at once, in the whole cluster. */
  readonly concurrency: number;
  readonly keepResultsMs: number;
  /** Undefined: the function's share of the queue (core/calls/shares.ts). */
  readonly maxBacklog: number | undefined;
  /** The function that receives the outcome; empty: none. */
  readonly onSuccess: string;
  readonly onFailure: string;
}

export type AsyncSettings = { readonly [Key in keyof AsyncPolicy]?: AsyncPolicy[Key] | undefined } & {
  /** False: callers outside the cluster cannot ask for an asynchronous call. `async: false` is short for this. */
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
  /** From 1. */
  readonly attempt: number;
  readonly startedMs: number;
  readonly durationMs: number;
  /** 0: it was interrupted. */
  readonly status: number;
}

/** A call's record without its request and response. Times are wall-clock milliseconds. */
export interface CallHead {
  readonly id: CallId;
  /** The store's number of this record; 0 before the first write. */
  readonly seq: number;
  readonly name: FunctionName;
  readonly state: CallState;
  readonly createdMs: number;
  /** Its age counts from here. */
  readonly firstDueMs: number;
  /** When the next attempt may start; after the end, when the last one could. */
  readonly dueMs: number;
  /** Attempts that were started. */
  readonly attempts: number;
  /** Attempts that count against the limit. One that was lost with its data plane does not. */
  readonly failures: number;
  /** Attempts that were lost with their data plane. */
  readonly losses: number;
  /** Size of the request body. */
  readonly bytes: number;
  /** The data plane that runs it; empty unless it is running. */
  readonly holder: DataPlaneId | '';
  /** Hash of the request, if it had an idempotency key. For a tick, it identifies the schedule. */
  readonly fingerprint: string;
  /** Calls before it in a chain of `onSuccess` and `onFailure`. */
  readonly depth: number;
  /** The function whose call began that chain; undefined: this call did. */
  readonly origin?: FunctionUid | undefined;
  /** The size of the record, if a follower delivered it. */
  readonly storedBytes?: number | undefined;
  /** HTTP status of the last attempt; 0: none. */
  readonly status: number;
  /** Why the last attempt failed, or why the call was cancelled. */
  readonly error: string;
  readonly isTruncated: boolean;
  /** 0 while it is open, as is `keptUntilMs`. */
  readonly endedMs: number;
  readonly keptUntilMs: number;
  /** The function that receives its outcome; empty: none. */
  readonly next: string;
  /** Earlier records of this call under other keys, which the leader removes after its end. */
  readonly leftovers: readonly number[];
  /** Its last attempts, oldest first. */
  readonly history: readonly EndedAttempt[];
}

export type CallHeaders = readonly (readonly [name: string, value: string])[];

/** For the calls that the leader makes. They cross no public network, and a site that insists on HTTPS must not redirect them. */
export const ownHeaders = (name: FunctionName): CallHeaders => [
  ['host', name],
  ['x-forwarded-proto', 'https'],
];

export interface CallRequest {
  /** The function's name, or the address of one of its revisions. */
  readonly address: FunctionName;
  readonly method: string;
  readonly target: string;
  /** As the function receives them. */
  readonly headers: CallHeaders;
  readonly body: Uint8Array;
}

export interface CallResponse {
  readonly status: number;
  readonly headers: CallHeaders;
  readonly body: Uint8Array;
}

/** An open call has the request, a succeeded one the response, a dead letter both, and a cancelled call neither. */
export interface CallContent {
  readonly request?: CallRequest | undefined;
  readonly response?: CallResponse | undefined;
  /** Of a dead letter: the last log lines of its last attempt. */
  readonly output?: readonly string[] | undefined;
}

/** A data plane asks the leader for the last lines of an attempt, before it writes the dead letter. */
export interface OutputRequest {
  readonly id: CallId;
  /** Empty: the attempt reached none. */
  readonly sandbox: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface AttemptOutput {
  readonly id: CallId;
  /** Undefined: they cannot be read. */
  readonly lines: readonly string[] | undefined;
}

/** One record of a call. A data plane acts on it only while that record is the current one. */
export interface CallRef {
  readonly id: CallId;
  readonly seq: number;
}

export interface CrowdedFunction {
  readonly uid: FunctionUid;
  /** Its open calls, and the size of their records. */
  readonly calls: number;
  readonly bytes: number;
}

/** The limit for the records of the open calls of all functions with a prefix, and their size. */
export interface QueueQuota {
  readonly prefix: string;
  readonly limit: number;
  readonly bytes: number;
}

/** The leader's counts of open calls, which data planes check before they accept another. */
export interface Backlogs {
  /** They include the store's records up to here. */
  readonly seq: number;
  readonly total: number;
  readonly maxTotal: number;
  /** Of the records of all open calls. */
  readonly bytes: number;
  /** Those that are live. */
  readonly dataPlanes: number;
  /** Only the functions that use much, or are near their limit. */
  readonly crowded: readonly CrowdedFunction[];
  /** Absent: no quota limits the queue. */
  readonly quotas?: readonly QueueQuota[];
}

/** From the leader to one data plane. Any may be lost: the next roll calls repair that. */
export interface CallOrders {
  readonly fence: Fence;
  readonly backlogs: Backlogs;
  readonly assigned: readonly CallRef[];
  /** As of `backlogs.seq`, these have ended or run elsewhere. */
  readonly aborted: readonly CallId[];
  /** These must not start. Those that have started continue. */
  readonly withdrawn: readonly CallId[];
  /** Not 0: a roll call, which the data plane answers with all calls that it holds. */
  readonly round: number;
  /** The answer to `wantedOutput`. Such a message has no other content than its fence. */
  readonly output?: AttemptOutput | undefined;
}

/** An assignment that a data plane gave up without a write. */
export interface DroppedCall extends CallRef {
  /** The store has no open record of the call. */
  readonly isGone: boolean;
}

/** From a data plane to the leader. */
export interface CallsReport {
  /** The roll call that `held` answers; 0: none. */
  readonly round: number;
  readonly held: readonly CallId[];
  readonly dropped: readonly DroppedCall[];
  readonly isStopping: boolean;
  /** Such a report has no other content. */
  readonly wantedOutput?: OutputRequest | undefined;
}

/** The reason why no reader gets the body of a call with `isTruncated`. Records of earlier releases still hold its beginning. */
export const RESULT_NOT_KEPT: string =
  'the result was too large to keep: the queue stores up to 1 MiB, and no body while it is 90 % full; let the function store it elsewhere, and return its address';
