/**
 * Describes how the process of a sandbox or a task ended. Workers report an `Exit` together with a reason.
 * Decisions read the fields of the `Exit`, and the reason is a text for people.
 */
import { TIMEOUT_STATUS } from '../../../lib/formats.ts';

/**
 * - `status`: it exited by itself.
 * - `signal`: a signal ended it that the worker did not send.
 * - `memory`: it was killed for the memory that it used.
 * - `full-host`: the kernel killed it below its own limit.
 * - `stopped`: the worker ended it for another reason, such as a drain or a failed start.
 * - `unknown`: it had no process, or the report was lost.
 */
const EXIT_CAUSES = ['status', 'signal', 'memory', 'full-host', 'stopped', 'unknown'] as const;

export interface Exit {
  readonly cause: (typeof EXIT_CAUSES)[number];
  /** The exit status, which comes with the cause `status` unless the worker could not read it. */
  readonly status?: number | undefined;
  /** The signal, which comes with the cause `signal` and with a kill for memory. */
  readonly signal?: string | undefined;
}

/** Reads a reported cause. A later release may have further ones, which count as `unknown`. */
export const exitCauseOf = (text: string | undefined): Exit['cause'] =>
  EXIT_CAUSES.find((one) => one === text) ?? 'unknown';

export interface DescribedExit {
  readonly reason: string;
  readonly exit: Exit;
}

/** An exit together with the leader's reaction, as the cluster's list of events records it. */
export interface HandledExit extends Exit {
  /** The next start is delayed by this much. */
  readonly backoffMs: number;
}

export const FULL_HOST: DescribedExit = {
  reason: 'SIGKILL: its host ran out of memory',
  exit: { cause: 'full-host', signal: 'SIGKILL' },
};

export const memoryKill = (reason: string): DescribedExit => ({
  reason,
  exit: { cause: 'memory', signal: 'SIGKILL' },
});

export function processExit(status: number | undefined, signal?: string): DescribedExit {
  return signal === undefined
    ? { reason: `exit ${status ?? '?'}`, exit: { cause: 'status', status } }
    : { reason: signal, exit: { cause: 'signal', signal } };
}

/** A worker's last status of a sandbox, or undefined if that was lost. */
type Reported = { readonly exit?: Exit | undefined } | undefined;

export const exitOf = (reported: Reported): Exit => reported?.exit ?? { cause: 'unknown' };

export const isFullHost = (reported: Reported): boolean => exitOf(reported).cause === 'full-host';

export const isMemoryKill = ({ cause }: Exit): boolean => cause === 'memory' || cause === 'full-host';

/**
 * Whether the exit counts as a crash. Besides the status 0, two exits of the process do not: the one with
 * `TIMEOUT_STATUS`, by which the sandbox of an AWS Lambda handler ends at each timeout, and SIGTERM, which is
 * a request to stop. Nor do the causes `stopped` and `unknown`.
 */
export function isCrash(exit: Exit): boolean {
  if (exit.cause === 'status') return exit.status !== 0 && exit.status !== TIMEOUT_STATUS;
  return exit.cause === 'signal' ? exit.signal !== 'SIGTERM' : isMemoryKill(exit);
}

export function withBackoff(exit: Exit, backoffMs: number): HandledExit {
  return { ...exit, backoffMs: Math.max(0, Math.ceil(backoffMs)) };
}

/** The reason that a driver reports for a sandbox that it has killed, because its time to exit was over. */
export const KILLED_AFTER_DRAIN = 'killed after drain';
