/**
 * Watches abandoned requests: those whose callers left before the response. sandbox-attempt.ts adds them, for
 * revisions without a concurrency limit. Without this, a sandbox that hangs would go unnoticed if its callers
 * leave before their timeout.
 *
 * The sandbox sees the caller leave, and most servers close the connection at once. Until then the request
 * keeps its slot (its place among the sandbox's requests in flight), because a blocked server still has it to
 * do.
 *
 *   AB1  A sandbox is checked (sandbox-check.ts) when it has had such a request for a whole timeout without
 *        any activity, as if the caller had waited.
 *   AB2  A single-threaded server that works through such requests is active, however long that takes.
 *   AB3  After its timeout, a request loses its slot if the sandbox has responded to a later one, or is not
 *        active.
 *   AB4  An active sandbox may be overloaded (throttles.ts) if callers keep leaving it before it has
 *        finished such requests.
 */
import type { EndpointState } from '../../core/dispatch/endpoint.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import type { Exchange } from '../../ports/upstream.ts';
import type { SandboxChecks, SentRequest } from './sandbox-check.ts';
import { Throttles } from './throttles.ts';

/** An active sandbox may be overloaded if callers have kept leaving it for this long (AB4). */
const LASTING_MS = 2_000;

/** The abandoned requests of one sandbox. */
interface Watch {
  readonly endpoint: EndpointState;
  readonly timeoutMs: number;
  readonly beganMs: number;
  readonly requests: Map<SentRequest, Exchange>;
  timer: Timer | undefined;
}

export class AbandonedRequests {
  readonly #clock: Clock;
  readonly #checks: Pick<SandboxChecks, 'inactive'>;
  readonly throttles: Throttles;
  readonly #watches = new Map<EndpointState, Watch>();

  constructor(clock: Clock, checks: Pick<SandboxChecks, 'inactive' | 'throttle' | 'isComputing'>) {
    this.#clock = clock;
    this.#checks = checks;
    this.throttles = new Throttles(clock, checks);
  }

  /** Starts to watch a request whose caller has left, and lets the sandbox see that. */
  add(sent: SentRequest, exchange: Exchange, timeoutMs: number): void {
    const { endpoint } = sent;
    let watch = this.#watches.get(endpoint);
    if (watch === undefined) {
      watch = { endpoint, timeoutMs, beganMs: this.#clock.now(), requests: new Map(), timer: undefined };
      this.#watches.set(endpoint, watch);
      this.#wakeAfter(watch, sent.sentMs);
    }
    watch.requests.set(sent, exchange);
    if (exchange.abandon === undefined) exchange.cancel();
    else exchange.abandon();
    if (this.#clock.now() - watch.beganMs >= LASTING_MS && endpoint.activeMs > sent.sentMs)
      this.throttles.suspect(endpoint);
  }

  /**
   * Removes a request whose exchange with the sandbox has ended.
   * @param finished is false if the sandbox's reaction to the caller's leaving cannot be seen, as after an
   * incomplete upload or a gRPC call. If this is the sandbox's only abandoned request, it then stays on the
   * list, so that a sandbox that hangs is still checked (AB1).
   */
  ended(sent: SentRequest, finished: boolean): void {
    const watch = this.#watches.get(sent.endpoint);
    if (watch === undefined || (!finished && watch.requests.size === 1)) return;
    watch.requests.delete(sent);
    if (watch.requests.size === 0) this.#remove(watch);
  }

  stop(): void {
    this.throttles.stop();
    for (const watch of this.#watches.values()) this.#remove(watch);
  }

  #wakeAfter(watch: Watch, sinceMs: number): void {
    const waitMs = Math.max(1, sinceMs + watch.timeoutMs - this.#clock.now());
    watch.timer = this.#clock.after(waitMs, () => this.#review(watch));
  }

  /** Frees the slots that are overdue (AB3), and checks the sandbox if it has shown no activity (AB1). */
  #review(watch: Watch): void {
    const { endpoint, timeoutMs, requests } = watch;
    if (this.#watches.get(endpoint) !== watch) return;
    const overdueMs = this.#clock.now() - timeoutMs;
    const isUsed = endpoint.phase !== 'silent' && endpoint.phase !== 'withdrawing';
    this.#release(watch, isUsed ? Math.min(overdueMs, endpoint.servedUntilMs) : overdueMs);
    if (requests.size === 0) return this.#remove(watch);
    const oldestMs = Math.min(...Array.from(requests.keys(), ({ sentMs }) => sentMs));
    const sinceMs = Math.max(oldestMs, endpoint.activeMs);
    if (sinceMs > overdueMs) return this.#wakeAfter(watch, sinceMs);
    // If a check has begun, it calls back for another review.
    if (this.#checks.inactive(endpoint, sinceMs, timeoutMs, () => this.#review(watch))) return;
    this.#release(watch, overdueMs);
    this.#review(watch);
  }

  /** Frees the slots of the abandoned requests that were sent up to this time (AB3). */
  #release({ requests }: Watch, sentUntilMs: number): void {
    for (const [sent, exchange] of requests) {
      if (sent.sentMs > sentUntilMs) continue;
      requests.delete(sent);
      exchange.cancel();
    }
  }

  #remove({ endpoint, timer }: Watch): void {
    timer?.cancel();
    this.#watches.delete(endpoint);
  }
}
