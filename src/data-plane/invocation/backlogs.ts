/**
 * Without a concurrency limit, an overloaded sandbox queues requests itself, and works on them after their callers have left. Retries then
 * keep it overloaded. Such a sandbox gets fewer slots for a while, so that the requests wait here (core/dispatch/queue-order.ts).
 * A check tells it from a server that only keeps long polls open: that one responds at once.
 */
import type { EndpointState } from '../../core/dispatch/endpoint.ts';
import { showsBacklogs } from '../../core/dispatch/throttle.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import type { SandboxChecks } from './sandbox-check.ts';

/** The time to the next check, and the least between two checks of a sandbox without a backlog. */
const PAUSE_MS = { throttled: 500, prompt: 2_000 } as const;

export class Backlogs {
  readonly #clock: Clock;
  readonly #checks: Pick<SandboxChecks, 'backlog'>;
  readonly #watched = new Map<EndpointState, Timer | undefined>();

  constructor(clock: Clock, checks: Pick<SandboxChecks, 'backlog'>) {
    this.#clock = clock;
    this.#checks = checks;
  }

  /** The sandbox is active, but has not reacted to several abandoned requests, or it began with a throttle. */
  suspect(endpoint: EndpointState): void {
    if (!this.#watched.has(endpoint) && showsBacklogs(endpoint)) this.#check(endpoint);
  }

  stop(): void {
    for (const timer of this.#watched.values()) timer?.cancel();
    this.#watched.clear();
  }

  #check(endpoint: EndpointState): void {
    this.#watched.set(endpoint, undefined);
    this.#checks.backlog(endpoint, () => {
      if (!this.#watched.has(endpoint)) return;
      const timer =
        endpoint.throttle === undefined
          ? this.#clock.after(PAUSE_MS.prompt, () => this.#watched.delete(endpoint))
          : this.#clock.after(PAUSE_MS.throttled, () => this.#check(endpoint));
      this.#watched.set(endpoint, timer);
    });
  }
}
