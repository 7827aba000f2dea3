/**
 * LEDGER: each request of a client ends exactly once, with a cause.
 *
 *   LG1  no request is left open;
 *   LG2  no request ends twice, or without having begun;
 *   LG3  failures are counted by cause.
 */
import { verdict, type Verdict } from './verdict.ts';

export interface ClientRequest {
  readonly workload: string;
  readonly function: string;
  /** The data plane that it went through. */
  readonly via: string;
  /** When the request was due, so that a wait in the client counts too. */
  readonly dueMs: number;
}

/**
 * `served`, or why not: the platform's own reason, the function's status, or what happened to the connection.
 */
export type Cause = string;

export const SERVED: Cause = 'served';

/** The last data plane that it was sent to. */
export interface LastTry {
  readonly via: string;
  /** When it was written to a connection that was there, or began to wait for a new one. */
  readonly leftMs: number;
}

export interface Failure extends ClientRequest, LastTry {
  readonly cause: Cause;
  readonly endMs: number;
}

/** Most failures that are listed; further ones are only counted. */
const TOLD_FAILURES = 10_000;

export class Ledger {
  readonly failures: Failure[] = [];
  /** Breaches of LG2. */
  readonly breaches: string[] = [];
  readonly #open = new Map<number, ClientRequest>();
  readonly #causes = new Map<Cause, number>();
  /** By data plane. */
  readonly #served = new Map<string, number>();
  /** By function: how many ended, and how many of them were served. */
  readonly #ends = new Map<string, { readonly ended: number; readonly served: number }>();
  #begun = 0;
  #failed = 0;

  /** @returns the number under which it ends */
  begin(request: ClientRequest): number {
    this.#open.set(++this.#begun, request);
    return this.#begun;
  }

  end(id: number, cause: Cause, endMs: number, last?: LastTry): void {
    const request = this.#open.get(id);
    if (request === undefined) {
      this.breaches.push(id <= this.#begun ? `request ${id} ended twice` : `request ${id} never began`);
      return;
    }
    this.#open.delete(id);
    this.#causes.set(cause, (this.#causes.get(cause) ?? 0) + 1);
    const { ended, served } = this.endsOf(request.function);
    this.#ends.set(request.function, { ended: ended + 1, served: served + (cause === SERVED ? 1 : 0) });
    const { via, leftMs } = last ?? { via: request.via, leftMs: request.dueMs };
    if (cause === SERVED) return void this.#served.set(via, this.servedVia(via) + 1);
    this.#failed++;
    const failure = { ...request, via, leftMs, cause, endMs };
    if (this.failures.length < TOLD_FAILURES) this.failures.push(failure);
  }

  get begun(): number {
    return this.#begun;
  }

  get open(): number {
    return this.#open.size;
  }

  get failed(): number {
    return this.#failed;
  }

  servedVia(dataPlane: string): number {
    return this.#served.get(dataPlane) ?? 0;
  }

  endsOf(name: string): { readonly ended: number; readonly served: number } {
    return this.#ends.get(name) ?? { ended: 0, served: 0 };
  }

  /** Numbers of requests by outcome. */
  causes(): Record<Cause, number> {
    return Object.fromEntries(this.#causes);
  }
}

/** @param isExcused failures that a fault may cause; one that is not listed is never excused */
export function judgeLedger(ledger: Ledger, isExcused: (failure: Failure) => boolean = () => false): Verdict {
  const { begun, open, failed, failures, breaches } = ledger;
  const unexcused = failures.filter((failure) => !isExcused(failure));
  const untold = failed - failures.length;
  const wrong = [
    ...(begun === 0 ? ['no requests were sent'] : []),
    ...(open > 0 ? [`${open} never ended`] : []),
    ...(untold > 0 ? [`${untold} failures were not reported`] : []),
    ...breaches,
    ...unexcused.map(tell),
  ];
  const excused = failures.length - unexcused.length;
  const right = `${begun} requests, each ended once${excused > 0 ? `; ${excused} failed as the faults allow` : ''}`;
  return verdict(wrong, right);
}

function tell({ function: name, via, cause, dueMs, leftMs, endMs }: Failure): string {
  const after = (ms: number): string => `after ${Math.round(ms - dueMs)} ms`;
  return `${name} through ${via}, due at ${(dueMs / 1_000).toFixed(2)} s, sent ${after(leftMs)}: ${cause} ${after(endMs)}`;
}
