/**
 * The dispatcher's decisions about sandboxes that run but do not work: checks of silent ones, and the
 * ejection of outliers (outliers.ts). An ejected endpoint gets no requests for a while, except that an
 * outlier still serves the callers that are tied to it. Siblings are the other sandboxes of the same
 * revision. sandbox-check.ts in the data plane sends the checks, and the leader replaces the sandboxes that
 * are reported.
 *
 * A sandbox that leaves a request without a response for `timeoutMs`, and has responded to no other since, is
 * checked, and gets no requests meanwhile. It is replaced in two cases:
 *
 * - It does not react to the check in time, and makes no progress with other requests either. A data plane
 *   sees only its own requests.
 * - Three requests in a row time out, with no response in between, unless its siblings time out too.
 *   Concurrent requests count once.
 *
 * So long polls, streams, uploads and one long request at a single-threaded server are not hangs. Under a
 * concurrency limit, a request that times out or is abandoned keeps its slot instead. The sandbox is then
 * replaced if the request has not ended after a second `timeoutMs`, or five seconds if that is longer. A
 * stream whose caller has left has ended once the server closes its side. gunicorn never does, so its slot is
 * free once it responds to the check.
 */
import type { SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { EjectedEndpoints } from './ejected.ts';
import type { EndpointState } from './endpoint.ts';
import type { Outcome, Outcomes } from './outliers.ts';
import { Results } from './results.ts';
import { nextThrottle } from './throttle.ts';
import type { Ticket } from './ticket.ts';

/**
 * - `responded`: the sandbox reacted to the check.
 * - `busy`: it did not, but has made progress with other requests, as a single-threaded server does.
 * - `silent`: it did neither.
 * - `refused`: it accepted no connection, and has made no progress.
 */
export type CheckResult = 'responded' | 'busy' | 'silent' | 'refused';

/** A failing sandbox has had its time to load if a sibling that arrived this much later already works. */
const HEAD_START_MS = 1_000;

/** The parts of the dispatcher that this class calls. */
interface Owner {
  /** Returns all endpoints of the same revision, this one included. */
  endpointsBeside(endpoint: EndpointState): Iterable<EndpointState>;
  /** This is called when the endpoint's phase has changed. */
  refresh(endpoint: EndpointState, nowMs: number): void;
}

export class Health {
  readonly results: Results = new Results();
  readonly #ejected: EjectedEndpoints;
  readonly #owner: Owner;

  constructor(ejected: EjectedEndpoints, owner: Owner) {
    this.#ejected = ejected;
    this.#owner = owner;
  }

  /**
   * Records the outcome of a dispatched request.
   * @returns whether its endpoint is ejected because of it
   */
  record({ endpoint, affinity }: Ticket<unknown>, outcome: Outcome, sentMs: number, nowMs: number): boolean {
    if (endpoint === undefined) return false;
    if (outcome === 'succeeded') {
      endpoint.outcomes.succeeded(sentMs);
      this.results.add(endpoint, outcome, sentMs);
      return false;
    }
    const { phase, outcomes, token } = endpoint;
    // A cookie or header may tie a caller to this sandbox. The failures may then be due to that one caller,
    // so they count for less.
    const isChosen = affinity === token;
    if (outcome === 'abandoned' && isChosen) return false;
    this.#report(endpoint, outcome, sentMs, nowMs);
    let verdict = outcomes.failed(outcome, this.#siblingsOf(endpoint), nowMs);
    if (verdict === 'replace' && isChosen && !outcomes.onlyFails) verdict = 'eject';
    const isDue = phase === 'serving' ? verdict !== 'keep' : phase === 'outlier' && verdict === 'replace';
    if (!isDue) return false;
    this.#ejected.eject(endpoint, verdict === 'replace' ? 'failing' : 'outlier', nowMs);
    this.#owner.refresh(endpoint, nowMs);
    return true;
  }

  /**
   * Call this when a request has timed out, and its endpoint has responded to none since it was sent.
   * @returns whether a check begins, as with {@link beginCheck}
   */
  timedOut(ticket: Ticket<unknown>, nowMs: number): boolean {
    const { endpoint } = ticket;
    ticket.setSlowBody(false);
    if (endpoint === undefined || !this.beginCheck(endpoint, nowMs)) return false;
    endpoint.timeouts++;
    // Concurrent requests count once.
    endpoint.answers++;
    return true;
  }

  /** Returns whether a check begins. The endpoint then gets no requests until {@link endCheck} is called. */
  beginCheck(endpoint: EndpointState, nowMs: number): boolean {
    const isDue = this.#ejected.beginCheck(endpoint);
    if (isDue) this.#owner.refresh(endpoint, nowMs);
    return isDue;
  }

  /** Applies the result of a check, and returns whether the endpoint is ejected. */
  endCheck(endpoint: EndpointState, result: CheckResult, nowMs: number): boolean {
    if (endpoint.phase !== 'checking') return false;
    if (result === 'busy') endpoint.timeouts = 0;
    const isAlive = result !== 'silent' && !this.#isDeadlocked(endpoint);
    const isEjected =
      result === 'refused'
        ? this.#ejected.eject(endpoint, 'refused', nowMs)
        : this.#ejected.endCheck(endpoint, isAlive, nowMs);
    this.#owner.refresh(endpoint, nowMs);
    return isEjected;
  }

  /**
   * Adjusts how many requests the sandbox gets at a time, after a check (throttle.ts).
   * @param isBehind whether requests are piling up inside the sandbox
   */
  throttle(endpoint: EndpointState, isBehind: boolean, nowMs: number): void {
    const isUsed = endpoint.phase !== 'withdrawing';
    endpoint.throttle = isUsed ? nextThrottle(endpoint, isBehind) : undefined;
    if (isUsed) this.#owner.refresh(endpoint, nowMs);
  }

  /** Puts the ejected endpoints whose pause is over back into service. */
  sweep(nowMs: number): void {
    for (const endpoint of this.#ejected.takeDue(nowMs)) {
      endpoint.outcomes.resume(this.#siblingsOf(endpoint));
      this.#owner.refresh(endpoint, nowMs);
    }
  }

  /** Lists the endpoints to report, so that the leader replaces them. They are tried again if it does not. */
  refused(): SandboxId[] {
    return (['failing', 'silent', 'refused'] as const).flatMap((phase) => this.#ejected.ids([phase]));
  }

  /** Counts the outliers that have not recovered. They come first in {@link refused}. */
  failing(): number {
    return this.#ejected.ids(['failing']).length;
  }

  /** Counts the endpoints that accept connections but do not respond. They come next in {@link refused}. */
  silent(): number {
    return this.#ejected.ids(['silent']).length;
  }

  /** Lists the endpoints that are never used again, because a request to them can never be ended. */
  quarantined(): SandboxId[] {
    return this.#ejected.ids(['quarantined']);
  }

  /** Adds a failure to the results from which the leader judges hosts. */
  #report(endpoint: EndpointState, failure: Outcome, sentMs: number, nowMs: number): void {
    // Slow requests are no evidence against a host: it may only be busy.
    if (failure === 'abandoned' || failure === 'timeout') return;
    const isLoading = failure === 'unavailable' && this.#mayBeLoading(endpoint, nowMs);
    this.results.add(endpoint, isLoading ? 'loading' : 'failed', sentMs);
  }

  /**
   * Whether a failing sandbox may still be loading, and is not replaced yet. That requires a working sibling,
   * which serves meanwhile and is not much younger.
   */
  #mayBeLoading(endpoint: EndpointState, nowMs: number): boolean {
    const { outcomes, sinceMs } = endpoint;
    if (outcomes.hasSucceeded || nowMs - sinceMs >= limits.loadMs) return false;
    for (const other of this.#owner.endpointsBeside(endpoint))
      if (other !== endpoint && !other.outcomes.onlyFails && other.sinceMs < sinceMs + HEAD_START_MS)
        return true;
    return false;
  }

  /**
   * Whether the sandbox's application is stuck, although its server may react to checks: several requests in
   * a row have timed out. If its siblings fail too, they all wait for a dependency, and a restart would not
   * help.
   */
  #isDeadlocked(endpoint: EndpointState): boolean {
    const { timeouts, outcomes } = endpoint;
    return timeouts >= limits.timeoutsInARow && !outcomes.sharesFailure(this.#siblingsOf(endpoint));
  }

  *#siblingsOf(endpoint: EndpointState): Generator<Outcomes> {
    for (const other of this.#owner.endpointsBeside(endpoint))
      if (other !== endpoint && (other.phase === 'serving' || other.phase === 'checking'))
        yield other.outcomes;
  }
}
