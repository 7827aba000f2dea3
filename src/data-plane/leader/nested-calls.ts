/**
 * Tracks nested calls: the open synchronous requests that functions have made to functions. reception.ts adds
 * them, and reporter.ts lists them in reports. The leader needs them to see which function waits for which
 * (chains.ts).
 */
import type { NestedCall } from '../../core/model/messages/data-plane-report.ts';
import type { FunctionName, RevisionId } from '../../lib/ids.ts';

/** A call is reported only after this time. Most calls are shorter, and so add nothing to reports. */
const REPORTED_AFTER_MS = 250;
/**
 * Without reports, ended calls are removed when the list has grown to twice its size after the last removal,
 * plus this many.
 */
const SWEEP_CALLS = 1_024;

interface Request {
  readonly arrivedMs: number;
  readonly isOver: boolean;
}

export class NestedCalls {
  /** The calls, oldest first. */
  readonly #calls = new Map<Request, NestedCall>();
  #sweepAt = SWEEP_CALLS;

  add(request: Request, caller: FunctionName, revision: RevisionId): void {
    this.#calls.set(request, { caller, revision });
    if (this.#calls.size >= this.#sweepAt) this.#sweep();
  }

  /**
   * Lists each pair of caller and revision once, for the calls that have been open for `REPORTED_AFTER_MS`.
   * If there are more than `most`, the newest are listed. In a chain of functions that call each other, the
   * newest calls are those that have no sandbox yet, and old streams that stay open must not take their place
   * in the list.
   */
  list(nowMs: number, most: number): NestedCall[] {
    this.#sweep();
    const pairs = new Map<string, NestedCall>();
    for (const [{ arrivedMs }, call] of [...this.#calls].reverse()) {
      if (pairs.size === most) break;
      if (nowMs - arrivedMs >= REPORTED_AFTER_MS) pairs.set(`${call.caller} ${call.revision}`, call);
    }
    return [...pairs.values()];
  }

  #sweep(): void {
    for (const request of this.#calls.keys()) if (request.isOver) this.#calls.delete(request);
    this.#sweepAt = 2 * this.#calls.size + SWEEP_CALLS;
  }
}
