/**
 * The state machine of an asynchronous call: each transition returns the call's next record. A call is
 * `waiting`, then `running` on a data plane, and then waits for a retry or ends. One that fails for good is a
 * dead letter. Data planes and the leader write each result by compare-and-set against the record that it was
 * derived from, so of two competing writers only one succeeds.
 *
 * `CallHead` is a record without the body. In it, `holder` is the data plane that runs the call, `losses`
 * counts the attempts that were lost with their data plane, and `leftovers` are the numbers of earlier
 * records that are to be removed.
 */
import type { DataPlaneId, FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { shortened } from '../../lib/text.ts';
import { asyncPolicy } from '../model/call.ts';
import type { AsyncPolicy, AsyncSettings, CallHead, CallId, CallRequest, CallState } from '../model/call.ts';
import { TICK_HEADER } from '../model/functions/trigger.ts';

/**
 * A back-off is lengthened by up to this share, so that calls that failed together do not return together.
 */
const JITTER = 0.25;
/** The pause for a call that a data plane has begun, and that found no capacity. */
const CAPACITY_PAUSE_MS = 1_000;
const MAX_POSTPONED_MS = 60_000;
const ERROR_CHARS = 300;
const NOT_REPEATED = "a schedule's call is not repeated after a timeout, unless async.attempts is set";
const LEAST_STORED_MS = 600_000;
/**
 * These statuses ask for the request to be sent elsewhere, and count as failures. 303 refers to the result of
 * a request that was processed (RFC 9110, section 15.4).
 */
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 307, 308]);

export interface NewCall {
  readonly id: CallId;
  readonly name: FunctionName;
  readonly dueMs: number;
  readonly bytes: number;
  readonly fingerprint?: string | undefined;
  readonly depth?: number | undefined;
  readonly acceptor?: DataPlaneId | undefined;
}

export type AttemptOutcome =
  /** The function's response, or the data plane's own for a crash or a timeout. */
  | {
      readonly kind: 'response';
      readonly status: number;
      readonly error?: string | undefined;
      readonly retryAfterMs?: number | undefined;
      readonly location?: string | undefined;
      readonly isTruncated: boolean;
      /** The data plane has ended the attempt at the function's timeout. A function's own 504 lacks this. */
      readonly isTimeout?: boolean;
    }
  /** No sandbox saw the request. */
  | { readonly kind: 'no-capacity' }
  /** The data plane that ran the attempt is stopping. */
  | { readonly kind: 'interrupted' };

/** A function's policy, as it applies to one call. */
export interface CallPolicy extends AsyncPolicy {
  /** Whether an attempt that times out is the last one. */
  readonly endsAtTimeout?: boolean;
}

/**
 * Returns the policy for a call. A scheduled job that has outgrown its timeout would repeat the work that is
 * done, and time out again. So that ends its call, unless the function states a number of attempts.
 */
export function policyOfCall(settings: AsyncSettings | undefined, { headers }: CallRequest): CallPolicy {
  const isScheduled = headers.some(([name]) => name === TICK_HEADER);
  return { ...asyncPolicy(settings), endsAtTimeout: isScheduled && settings?.attempts === undefined };
}

export function submitted(
  { id, name, dueMs, bytes, fingerprint = '', depth = 0, acceptor }: NewCall,
  nowMs: number,
): CallHead {
  return {
    id,
    seq: 0,
    name,
    state: 'waiting',
    createdMs: nowMs,
    firstDueMs: dueMs,
    dueMs,
    attempts: 0,
    failures: 0,
    losses: 0,
    bytes,
    holder: '',
    acceptor,
    fingerprint,
    depth,
    status: 0,
    error: '',
    isTruncated: false,
    endedMs: 0,
    keptUntilMs: 0,
    next: '',
    leftovers: [],
    history: [],
  };
}

/**
 * Counts a lost attempt, if the record says that the call is running. The leader assigns a running call again
 * only if its data plane has lost it.
 */
function afterLoss(head: CallHead): CallHead {
  if (head.state !== 'running') return head;
  return { ...head, losses: head.losses + 1, error: `data plane ${head.holder} was lost during the attempt` };
}

/**
 * Begins an attempt on this data plane. It also takes over a running call whose data plane the leader has
 * given up.
 */
export function acquired(head: CallHead, holder: DataPlaneId): CallHead {
  return { ...afterLoss(head), state: 'running', holder, acceptor: undefined, attempts: head.attempts + 1 };
}

/**
 * Adds the running attempt to the history, unless it found no capacity. Call this before `afterAttempt`.
 */
export function withAttempt(
  head: CallHead,
  outcome: AttemptOutcome,
  startedMs: number,
  nowMs: number,
): CallHead {
  if (outcome.kind === 'no-capacity') return head;
  const status = outcome.kind === 'response' ? outcome.status : 0;
  const durationMs = Math.max(0, Math.round(nowMs - startedMs));
  const attempt = { attempt: head.attempts, startedMs: Math.round(startedMs), durationMs, status };
  return { ...head, history: [...head.history, attempt].slice(-limits.callHistory) };
}

/**
 * Returns the record after an attempt: the call has succeeded, waits for a retry, or has failed for good.
 * `time.fraction` is a random number from 0 to 1 for the jitter.
 */
export function afterAttempt(
  head: CallHead,
  outcome: AttemptOutcome,
  policy: CallPolicy,
  time: { readonly nowMs: number; readonly fraction: number },
): CallHead {
  const { nowMs, fraction } = time;
  const waiting: CallHead = { ...head, state: 'waiting', holder: '' };
  if (outcome.kind === 'no-capacity')
    return { ...waiting, attempts: head.attempts - 1, dueMs: nowMs + CAPACITY_PAUSE_MS };
  if (outcome.kind === 'interrupted')
    return { ...waiting, error: `data plane ${head.holder} stopped during the attempt` };
  const { status, isTruncated, retryAfterMs = 0 } = outcome;
  const isRedirect = REDIRECTS.has(status);
  if (status < 400 && !isRedirect)
    return ended({ ...head, status, isTruncated, error: '' }, 'succeeded', policy, nowMs);
  const failures = head.failures + 1;
  // The query is left out, because it may contain a credential, and tokens that may not read the result see
  // the error.
  const [target = 'another address'] = outcome.location?.split(/[?#]/) ?? [];
  const detail = isRedirect ? `, a redirect to ${target}, which is not followed` : '';
  const error = shortened(outcome.error ?? `the function responded with ${status}${detail}`, ERROR_CHARS);
  const backoffMs = Math.min(
    policy.backoffMs * 2 ** (failures - 1) * (1 + JITTER * fraction),
    policy.maxBackoffMs,
  );
  const dueMs = nowMs + Math.ceil(Math.max(backoffMs, retryAfterMs));
  const failed = { ...head, status, isTruncated, failures, error };
  if (outcome.isTimeout === true && policy.endsAtTimeout === true)
    return ended({ ...failed, error: `${error}; ${NOT_REPEATED}` }, 'failed', policy, nowMs);
  const isRetryable = status === 408 || status === 429 || status >= 500;
  if (!isRetryable || failures >= policy.attempts) return ended(failed, 'failed', policy, nowMs);
  if (isTooOld(head, policy, dueMs))
    return ended({ ...failed, error: tooOldToRetry(error) }, 'failed', policy, nowMs);
  return { ...waiting, status, failures, error, dueMs };
}

/**
 * Postpones a call that a trigger has made, while only revisions from before that trigger have traffic. The
 * pause grows with the call's age, and uses no attempt.
 * @param since the number of the revision that came with the trigger
 */
export function postponed(head: CallHead, since: number, nowMs: number): CallHead {
  const pauseMs = Math.min(Math.max(CAPACITY_PAUSE_MS, nowMs - head.firstDueMs), MAX_POSTPONED_MS);
  const error = `its trigger came with revision ${since}, and neither that nor a later one has traffic`;
  return { ...afterLoss(head), state: 'waiting', holder: '', dueMs: Math.ceil(nowMs + pauseMs), error };
}

export function isTooOld({ firstDueMs }: CallHead, { maxAgeMs }: AsyncPolicy, atMs: number): boolean {
  return atMs > firstDueMs + maxAgeMs;
}

/** Returns why an assigned call gets no further attempt, or undefined if it gets one. */
export function abandonReason(head: CallHead, policy: AsyncPolicy, nowMs: number): string | undefined {
  const { losses, error } = afterLoss(head);
  if (losses >= limits.lostCallAttempts) return `${losses} attempts were lost with their data plane`;
  if (!isTooOld(head, policy, nowMs)) return undefined;
  return error === '' ? 'the call was not run within async.maxAge' : tooOldToRetry(error);
}

function tooOldToRetry(error: string): string {
  return error.endsWith('async.maxAge') ? error : `${error}; a retry would exceed async.maxAge`;
}

/** Makes the call a dead letter without another attempt. */
export function abandoned(head: CallHead, error: string, policy: AsyncPolicy, nowMs: number): CallHead {
  return ended({ ...head, error }, 'failed', policy, nowMs);
}

/** Makes a dead letter without a request, for a message that is too large to store. */
export function tooLarge(head: CallHead, error: string, policy: AsyncPolicy, nowMs: number): CallHead {
  return { ...ended({ ...head, status: 413, error }, 'failed', policy, nowMs), leftovers: [] };
}

/** Whether {@link tooLarge} has made this record. No other call has a status without an attempt. */
export const isTooLarge = ({ status, attempts }: CallHead): boolean => status === 413 && attempts === 0;

export function cancelled(head: CallHead, error: string, policy: AsyncPolicy, nowMs: number): CallHead {
  return ended({ ...head, error }, 'cancelled', policy, nowMs);
}

/**
 * Opens a dead letter again. Its limits on failures and on age start anew, but the numbers of its attempts
 * continue.
 */
export function retried(head: CallHead, nowMs: number): CallHead {
  const open = { firstDueMs: nowMs, dueMs: nowMs, failures: 0, endedMs: 0, keptUntilMs: 0, next: '' };
  return { ...head, ...open, state: 'waiting', losses: 0, isTruncated: false, leftovers: [head.seq] };
}

function ended(head: CallHead, state: CallState, policy: AsyncPolicy, nowMs: number): CallHead {
  const next = state === 'succeeded' ? policy.onSuccess : state === 'failed' ? policy.onFailure : '';
  const keptUntilMs = nowMs + (state === 'failed' ? limits.deadLetterMs : policy.keepResultsMs);
  return {
    ...head,
    state,
    holder: '',
    endedMs: nowMs,
    keptUntilMs,
    next,
    leftovers: [...head.leftovers, head.seq],
  };
}

/**
 * Returns how long the store keeps the record of an end, unless it is evicted. A repeated submit with the
 * call's id finds it meanwhile.
 */
export const storedForMs = ({ keptUntilMs, endedMs }: CallHead): number =>
  Math.max(LEAST_STORED_MS, keptUntilMs - endedMs);

/** Whether an ended call is no longer shown. The store may keep it longer. */
export const isExpired = ({ keptUntilMs }: CallHead, nowMs: number): boolean =>
  keptUntilMs > 0 && keptUntilMs <= nowMs;

/**
 * Whether a submission with this call's idempotency key makes a new call, because this one was canceled or
 * has expired. The submission that created a canceled call may still be repeating its write, and must not
 * create it again. It is recognized by its time, `submitMs`.
 */
export const hasFreedKey = (head: CallHead, submitMs: number): boolean =>
  (head.state === 'cancelled' && head.createdMs !== submitMs) || isExpired(head, submitMs);
