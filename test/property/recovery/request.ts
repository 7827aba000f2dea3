/** A caller's request: it ends once, in one way (LEDGER). */
import type { RejectReason } from '../../../src/core/dispatch/effects.ts';
import { functionName, type FunctionName } from '../../../src/lib/ids.ts';
import { splitAddress } from '../../../src/core/model/functions/address.ts';
import type { RoutedRevision } from '../../../src/core/model/function.ts';
import type { ErrorReason } from '../../../src/data-plane/http/answers.ts';

export type Outcome =
  'ok' | 'sandbox died' | 'data plane died' | 'function timeout' | 'no leader' | RejectReason | ErrorReason;

/** Indexes of changes that count for a request, as of when it was sent. */
export interface Promised {
  /** Acknowledged. */
  readonly known: number;
  /** Acknowledged with its data plane among those that follow. */
  readonly routed: number;
  /** Followed by its data plane, as that has said. */
  readonly followed: number;
  /** A fault may keep a new revision from starting, so the last good one may serve. */
  readonly mayFallBack?: boolean;
}

/** To a sandbox that is there. */
const HOP_MS = 1;

export class Request {
  /** Of a function, or of one of its revisions. */
  readonly address: FunctionName;
  /** When its caller sent it. */
  readonly beganMs: number;
  promised: Promised = { known: 0, routed: 0, followed: 0 };
  /** By the data plane that it came to. */
  chosen: RoutedRevision | undefined = undefined;
  /** When it reached a sandbox for the first time. */
  reachedMs: number | undefined = undefined;
  outcome: Outcome | undefined = undefined;
  readonly #onEnd: (outcome: Outcome) => void;

  constructor(address: string, beganMs: number, onEnd: (outcome: Outcome) => void = () => undefined) {
    this.address = functionName(address);
    this.beganMs = beganMs;
    this.#onEnd = onEnd;
  }

  end(outcome: Outcome): void {
    if (this.outcome !== undefined)
      throw new Error(`a request that ended as "${this.outcome}" ends again as "${outcome}"`);
    this.outcome = outcome;
    this.#onEnd(outcome);
  }

  /** The same request at another data plane. */
  hop(onEnd: (outcome: Outcome) => void): Request {
    const hop = new Request(this.address, this.beganMs, onEnd);
    hop.promised = this.promised;
    hop.chosen = this.chosen;
    return hop;
  }
}

/**
 * Of a revision by itself a caller may hear that it is not there: whether that is so is judged elsewhere
 * (R5).
 */
export function hasFailed({ address, outcome }: Request): boolean {
  const isAbsent = outcome === 'unknown-function' && splitAddress(address) !== undefined;
  return outcome !== 'ok' && !isAbsent;
}

/** For a sandbox, while others served (R9): who calls a revision by itself may find none. */
export function hasWaited({ address, beganMs, reachedMs = Number.POSITIVE_INFINITY }: Request): boolean {
  return splitAddress(address) === undefined && reachedMs - beganMs > HOP_MS;
}
