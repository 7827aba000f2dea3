/**
 * Passes the outcomes of requests to core/dispatch/health.ts, which judges sandboxes, and sends checks: the
 * data plane's own requests to a sandbox. For a revision without a concurrency limit, sandbox-attempt.ts and
 * abandoned-requests.ts may have a sandbox checked that has left a request without a response for
 * `timeoutMs`, whether or not the caller has waited that long. throttles.ts uses checks to detect overload.
 *
 * A check is meant for the sandbox's HTTP server, and not for the application. The servers of Node and Go
 * reject an unknown expectation without calling the application (RFC 9110, section 10.1.1), and routers have
 * no route for `*`.
 */
import type { EndpointState } from '../../core/dispatch/endpoint.ts';
import type { CheckResult, Health } from '../../core/dispatch/health.ts';
import type { Outcome } from '../../core/dispatch/outliers.ts';
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { RoutedRevision } from '../../core/model/function.ts';
import { isGrpcFault } from '../../core/requests/ended-request.ts';
import type { RevisionId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { holdsWithin, sleep } from '../../lib/waiting.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import type { Clock } from '../../ports/system.ts';
import type { Upstream, UpstreamFailure } from '../../ports/upstream.ts';
import { headerOf } from '../http/headers.ts';

const CHECK = {
  method: 'OPTIONS',
  target: '*',
  headers: [
    ['host', 'localhost'],
    ['user-agent', 'baton-check'],
    ['expect', 'baton-check'],
  ],
  body: undefined,
  contentLength: undefined,
  lingerMs: 0,
} as const;

/**
 * The longest wait for a check's response. The sandbox gets no requests meanwhile, and those that wait for it
 * should see its replacement within the default `queueTimeoutMs`.
 */
const MAX_CHECK_MS = 20_000;
/**
 * A sandbox that needs longer for a check may be overloaded (throttles.ts). One that only keeps long polls
 * open responds at once.
 */
const LATE_MS = 1_000;
const STOP_POLL_MS = 500;
/** The time that the leader may need to withdraw a sandbox, possibly after a failover. */
const WITHDRAWAL_MS = 10_000;

interface CheckOptions {
  readonly clock: Clock;
  readonly health: Health;
  readonly upstream: Upstream;
  /** Carries out the dispatcher's effects. */
  readonly run: () => void;
  /** Returns the revisions that are busy computing, according to the leader's last beacon. */
  readonly computing: () => readonly RevisionId[];
  readonly onEjected: (endpoint: EndpointState) => void;
}

/** A request that was sent to a sandbox. */
export interface SentRequest {
  readonly ticket: Ticket<unknown>;
  readonly endpoint: EndpointState;
  readonly sentMs: number;
  /** The endpoint's `answers` by then, a counter of its responses and timeouts. */
  readonly answersBefore: number;
}

/**
 * Returns the time for a sandbox to react after a timeout. A synchronous server must finish the slow request
 * first.
 */
export const reactionMs = (timeoutMs: number): number => Math.max(timeoutMs, limits.sandboxCheckMs);

/**
 * Classifies a response for the sandbox's health. A gRPC call that fails before its first message has its
 * status in the headers.
 */
export function outcomeOf(status: number, headers: HeaderList, isGrpc: boolean | undefined): Outcome {
  if (status === 503) return 'unavailable';
  const isFault = status >= 500 || (isGrpc === true && isGrpcFault(Number(headerOf(headers, 'grpc-status'))));
  return isFault ? 'failed' : 'succeeded';
}

export class SandboxChecks {
  readonly #options: CheckOptions;

  constructor(options: CheckOptions) {
    this.#options = options;
  }

  responded(sent: SentRequest, outcome: Outcome): void {
    this.#noteResponse(sent.endpoint, sent.sentMs);
    this.record(sent, outcome);
  }

  record({ ticket, endpoint, sentMs }: SentRequest, outcome: Outcome): void {
    const { health, clock, onEjected } = this.#options;
    if (health.record(ticket, outcome, sentMs, clock.now())) onEjected(endpoint);
  }

  /**
   * Checks the sandbox after a request has timed out, unless it has responded to any other meanwhile, or no
   * check is possible now.
   * @param isGrpc whether the request was a gRPC call. Such a call times out only if its sandbox does not
   * even acknowledge a frame, so the timeout itself counts as a failed check.
   */
  timedOut(sent: SentRequest, timeoutMs: number, isGrpc: boolean): void {
    const { health, clock } = this.#options;
    const { ticket, endpoint, sentMs, answersBefore } = sent;
    if (endpoint.answers !== answersBefore || !health.timedOut(ticket, clock.now())) return;
    if (isGrpc) this.#end(endpoint, 'silent');
    else this.#check(endpoint, sentMs, timeoutMs, () => undefined);
  }

  /**
   * Checks a sandbox that has shown no activity since `sinceMs`, a whole timeout ago. Returns false if no
   * check is possible now, and then does not call `onEnd`.
   */
  inactive(endpoint: EndpointState, sinceMs: number, timeoutMs: number, onEnd: () => void): boolean {
    const { health, clock } = this.#options;
    const isDue = health.beginCheck(endpoint, clock.now());
    if (isDue) this.#check(endpoint, sinceMs, timeoutMs, onEnd);
    return isDue;
  }

  /**
   * Waits until a sandbox has room for a request again, by sending it a check. This works for a server that
   * responds only when one of its own threads or processes is free. `onEnd` gets false if the check has
   * failed or timed out.
   */
  awaitRoom({ endpoint }: EndpointState, timeoutMs: number, onEnd: (hasRoom: boolean) => void): void {
    this.#send(endpoint.address, timeoutMs, (failure) => onEnd(failure === undefined));
  }

  isComputing({ endpoint }: EndpointState): boolean {
    return this.#options.computing().includes(endpoint.revision);
  }

  /**
   * Checks the sandbox, and sets its throttle (a temporary limit on its requests, see throttles.ts) by the
   * result. The check uses a new connection. On an open one, it would overtake the connections that wait to
   * be accepted.
   */
  throttle(endpoint: EndpointState, onEnd: () => void): void {
    const { health, clock, run } = this.#options;
    const end = (failure?: UpstreamFailure): void => {
      health.throttle(endpoint, failure === 'timeout' && this.isComputing(endpoint), clock.now());
      run();
      onEnd();
    };
    if (endpoint.phase === 'withdrawing') end();
    else this.#send(endpoint.endpoint.address, LATE_MS, end, true);
  }

  /**
   * Waits, for a limited time, for the end of a quarantined sandbox, one that gets no more requests. The
   * leader stops it after its other requests, which take up to `timeoutMs`.
   */
  async untilStopped(address: string, { routing: { timeoutMs }, isProgram }: RoutedRevision): Promise<void> {
    const { clock } = this.#options;
    const isRefused = (): Promise<boolean> =>
      new Promise((resolve) => {
        this.#send(address, limits.sandboxCheckMs, (failure) => resolve(failure === 'refused'));
      });
    await holdsWithin(clock, isRefused, { everyMs: STOP_POLL_MS, timeoutMs: timeoutMs + WITHDRAWAL_MS });
    // A program (a function that is its own server) may close its listener and work on until it is killed,
    // after a grace period of `timeoutMs`.
    await sleep(clock, STOP_POLL_MS + (isProgram ? timeoutMs : 0));
  }

  #check(endpoint: EndpointState, sinceMs: number, timeoutMs: number, onEnd: () => void): void {
    const sentMs = this.#options.clock.now();
    this.#send(endpoint.endpoint.address, Math.min(reactionMs(timeoutMs), MAX_CHECK_MS), (failure) => {
      const hasResponded = failure !== 'timeout' && failure !== 'refused';
      if (hasResponded) this.#noteResponse(endpoint, sentMs);
      const withoutProgress = failure === 'refused' ? failure : 'silent';
      this.#end(
        endpoint,
        hasResponded ? 'responded' : endpoint.activeMs > sinceMs ? 'busy' : withoutProgress,
      );
      onEnd();
    });
  }

  #noteResponse(endpoint: EndpointState, sentMs: number): void {
    endpoint.activeMs = this.#options.clock.now();
    endpoint.servedUntilMs = Math.max(endpoint.servedUntilMs, sentMs);
  }

  #end(endpoint: EndpointState, result: CheckResult): void {
    const { health, clock, onEjected, run } = this.#options;
    if (health.endCheck(endpoint, result, clock.now())) onEjected(endpoint);
    run();
  }

  /** Sends a check. `onEnd` gets the failure, or undefined for a response. */
  #send(
    address: string,
    headTimeoutMs: number,
    onEnd: (failure: UpstreamFailure | undefined) => void,
    avoidsIdle = false,
  ): void {
    this.#options.upstream.send(
      { address, headTimeoutMs, avoidsIdle, ...CHECK },
      {
        onResponse: (_status, _headers, body) => {
          body.cancel();
          onEnd(undefined);
        },
        onFailure: onEnd,
        onDone: () => undefined,
      },
    );
  }
}
