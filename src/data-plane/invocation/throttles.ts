/**
 * Throttles an overloaded sandbox, which abandoned-requests.ts and sandbox-attempt.ts report here as a
 * suspect.
 *
 * Without a concurrency limit, an overloaded sandbox queues requests itself, and works on them after their
 * callers have left. Retries then keep it overloaded. Such a sandbox gets a throttle: a temporary limit on
 * its requests in flight, so that the others wait in the data plane (queue-order.ts). That needs three pieces
 * of evidence:
 *
 *   TH1  Callers keep leaving it (abandoned-requests.ts). A closed page, in contrast, cancels all its
 *        requests at once.
 *   TH2  Its revision is busy on the CPU, according to the leader's beacon. A server that waits for a backend
 *        is not.
 *   TH3  It responds late to a check, a request of the data plane's own (sandbox-check.ts). A server that
 *        only keeps long polls open responds at once.
 *
 * A late check halves the number of requests that the sandbox gets at a time, as long as TH2 holds. Any other
 * check doubles it.
 */
import type { EndpointState } from '../../core/dispatch/endpoint.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import type { SandboxChecks } from './sandbox-check.ts';

/** The least time between two checks of a sandbox. */
const PAUSE_MS = 500;

export class Throttles {
  readonly #clock: Clock;
  readonly #checks: Pick<SandboxChecks, 'throttle' | 'isComputing'>;
  readonly #watched = new Map<EndpointState, Timer | undefined>();

  constructor(clock: Clock, checks: Pick<SandboxChecks, 'throttle' | 'isComputing'>) {
    this.#clock = clock;
    this.#checks = checks;
  }

  /**
   * Starts to check the sandbox if it computes or has a throttle. Call this when TH1 is met, or the sandbox
   * began with a throttle.
   */
  suspect(endpoint: EndpointState): void {
    const isDue = endpoint.throttle !== undefined || this.#checks.isComputing(endpoint);
    if (isDue && !this.#watched.has(endpoint)) this.#check(endpoint);
  }

  stop(): void {
    for (const timer of this.#watched.values()) timer?.cancel();
    this.#watched.clear();
  }

  #check(endpoint: EndpointState): void {
    const next = (): void =>
      endpoint.throttle === undefined ? void this.#watched.delete(endpoint) : this.#check(endpoint);
    this.#watched.set(endpoint, undefined);
    this.#checks.throttle(endpoint, () => {
      if (this.#watched.has(endpoint)) this.#watched.set(endpoint, this.#clock.after(PAUSE_MS, next));
    });
  }
}
