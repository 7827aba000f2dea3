/** Failures that a fault inevitably causes, so that they do not count. */
import { CLOSED } from '../../cluster/testbed/caller.ts';
import type { FaultBand } from '../histories/chronicle.ts';
import type { Failure } from './ledger.ts';

/** The connection to a process was lost after the request had left: its outcome is unknown. */
const LOST: ReadonlySet<string> = new Set([CLOSED, 'ECONNRESET', 'EPIPE']);

/** The client reads a refusal or a lost connection up to this much later. */
const READ_MS = 1_000;

/** The request was at a data plane that was killed, and lost its connection at that moment. */
export function diedInHand(faults: readonly FaultBand[], { cause, via, endMs }: Failure): boolean {
  return (
    LOST.has(cause) &&
    faults.some(({ kind, target, fromMs }) => {
      return kind === 'data-plane-kill' && target === via && fromMs <= endMs && endMs <= fromMs + READ_MS;
    })
  );
}

/** A process that was stopped gracefully. */
export interface Ending {
  readonly id: string;
  /** When it was told to end. */
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * The request was sent after its data plane had begun to shut down, over a connection that was closed at that
 * moment: HTTP/1.1 cannot announce that to an idle client (RFC 9112, section 9.3.1). Earlier requests must be
 * served.
 */
export function metTheEnd(endings: readonly Ending[], { cause, via, leftMs, endMs }: Failure): boolean {
  return (
    LOST.has(cause) &&
    endings.some(
      ({ id, fromMs, toMs }) => id === via && fromMs <= leftMs && leftMs <= toMs && endMs <= leftMs + READ_MS,
    )
  );
}

/**
 * The request went to a data plane without descriptors, whose connection was not accepted or which answered
 * that it has no capacity. The client may read that a little after the data plane has recovered.
 */
export function hadNoDescriptor(
  faults: readonly FaultBand[],
  { cause, via, dueMs, endMs }: Failure,
): boolean {
  return (
    (LOST.has(cause) || cause === '503 no-capacity') &&
    faults.some(({ kind, target, fromMs, toMs }) => {
      return (
        kind === 'fd-exhaustion' &&
        target === via &&
        fromMs <= endMs &&
        dueMs <= toMs &&
        endMs <= toMs + READ_MS
      );
    })
  );
}

/** A sandbox that outlives its worker ends soon after it. */
const DYING_MS = 250;

/** The request was at a sandbox that was killed, or whose worker was, before all of those had ended. */
export function diedWithSandbox(
  faults: readonly FaultBand[],
  { function: name, cause, dueMs, endMs }: Failure,
): boolean {
  return (
    cause === '502 sandbox-crashed' &&
    faults.some(({ kind, target, fromMs, toMs }) => {
      const isDeadly = kind === 'worker-kill' || (kind === 'sandbox-crash' && target === name);
      return isDeadly && dueMs <= fromMs + DYING_MS && fromMs <= endMs && endMs <= toMs;
    })
  );
}

/** A data plane's errors for a request without a proper answer from its sandbox. */
const UNANSWERED: ReadonlySet<string> = new Set(['504 function-timeout', '502 sandbox-crashed']);
/**
 * The request went to the sandbox that was silent or reset its connections, during that fault or just before
 * it.
 */
export function sentIntoSilence(
  faults: readonly FaultBand[],
  { function: name, cause, dueMs }: Failure,
  timeoutMs: number,
): boolean {
  return (
    UNANSWERED.has(cause) &&
    faults.some(({ kind, target, fromMs, toMs }) => {
      const isDeaf = kind === 'sandbox-timeout' || kind === 'sandbox-reset_peer';
      return isDeaf && target === name && fromMs - timeoutMs <= dueMs && dueMs <= toMs;
    })
  );
}
