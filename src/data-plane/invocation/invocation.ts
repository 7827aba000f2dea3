/**
 * The attempts of one request, from its queue to the last byte of its response. reply.ts answers the caller.
 *
 *   IV1  the request is answered exactly once;
 *   IV2  it is sent again only if it certainly never reached a sandbox, or if it is idempotent, no byte of a response has arrived and the
 *        revision's retry budget allows it. The number of such retries is small, because the request may have crashed the sandbox. The
 *        loss of a host does not count against the budget: it takes all requests in flight at once;
 *   IV3  each attempt frees its slot once: by `done` when the HTTP exchange is over, or by returning to the queue;
 *   IV4  while its peer is suspect, a repeatable request also waits in the queue, with a standby ticket. The attempt continues until that
 *        gets a slot elsewhere, so a false suspicion cannot fail the request.
 */
import type { AbandonedRequests } from './abandoned-requests.ts';
import type { Endings } from './endings.ts';
import { unreachable } from '../../lib/assert.ts';
import { takeColdStart } from '../../core/dispatch/cold-start.ts';
import type { Dispatcher } from '../../core/dispatch/dispatcher.ts';
import type { RejectReason } from '../../core/dispatch/effects.ts';
import type { EndpointState } from '../../core/dispatch/endpoint.ts';
import { UNREACHABLE_MS, type Verdict } from '../../core/dispatch/peer.ts';
import { ownerTarget } from '../../core/dispatch/peers.ts';
import type { StartDelays } from '../../core/dispatch/start-delays.ts';
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { RevisionId } from '../../lib/ids.ts';
import type { RequestMeter } from '../../core/metrics/request-meter.ts';
import type { RevisionOwner } from '../../core/model/sandbox.ts';
import type { ColdStart } from '../../core/model/timing.ts';
import { limits } from '../../lib/limits.ts';
import type { Gone } from '../../ports/http-front.ts';
import type { Exchange, UpstreamFailure } from '../../ports/upstream.ts';
import { AFFINITY_HEADER } from '../http/affinity.ts';
import { ANSWERS, type ErrorReason } from '../http/answers.ts';
import { ATTEMPT_HEADER, headerOf } from '../http/headers.ts';
import { headersToSend, type InvocationOptions } from './invocation-options.ts';
import { OnceBody } from './once-body.ts';
import { hopHeaders, type TablePosition } from '../http/peer-hop.ts';
import type { PeerWatch } from '../peers/peer-watch.ts';
import type { RequestObserver } from '../requests/observed-request.ts';
import { REPORT_HEADER } from '../requests/owner-report.ts';
import type { ForwardedCalls } from './forwarded-calls.ts';
import { Reply, type ReplyContext } from './reply.ts';
import { outcomeOf, reactionMs, type SandboxChecks, type SentRequest } from './sandbox-check.ts';
import { timingWish } from '../http/server-timing.ts';
import type { Warning } from './warnings.ts';

/** Attempts for a request that this data plane could not send. */
const MAX_UNSENT = 16;
/** Pause before the second and each later one: this process has no descriptor, or the name server does not answer. */
const UNSENT_PAUSE_MS = 100;
/** Pause before the last retry. By then, sandboxes that were lost at the same time refuse connections. */
const LAST_REPEAT_PAUSE_MS = 100;
const SAFE: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE']);
const IDEMPOTENT: ReadonlySet<string> = new Set([...SAFE, 'PUT', 'DELETE']);

export interface InvocationContext extends RequestObserver, ReplyContext {
  readonly dispatcher: Dispatcher<Invocation>;
  readonly peers: PeerWatch;
  readonly meter: RequestMeter;
  readonly onColdStart: (revision: RevisionId, nowMs: number) => void;
  readonly startDelays: StartDelays;
  /** Explains a wait for a quota. Undefined: there was none. */
  readonly reachedQuota: (name: string, arrivedMs: number) => string | undefined;
  readonly isCutOff: () => boolean;
  readonly endings: Endings;
  readonly forwardedCalls: ForwardedCalls;
  readonly peerToken: string;
  readonly peerScheme: string;
  readonly position: () => TablePosition;
  /** Carries out the dispatcher's effects. */
  readonly run: () => void;
  readonly onRefused: (endpoint: EndpointState) => void;
  readonly onQuarantined: () => void;
  readonly checks: SandboxChecks;
  readonly abandoned: AbandonedRequests;
  readonly logBadAnswer: Warning;
}

interface Attempt extends SentRequest {
  readonly forwarded: ForwardedCalls | undefined;
  slotTaken: boolean;
  again: boolean;
  /** It is a call's attempt, and its timeout is reported once the sandbox has stopped working on it. */
  isOverdue: boolean;
  /** Before it is sent again. */
  pauseMs: number;
}

export class Invocation {
  readonly #context: InvocationContext;
  readonly #options: InvocationOptions;
  readonly #body: OnceBody | undefined;
  readonly #reply: Reply;
  /** An attempt of an asynchronous call. Its queue repeats it, so IV2's retries do not apply. */
  readonly #isBackground: boolean;
  #ticket: Ticket<Invocation> | undefined;
  /** IV4 */
  #standby: Ticket<Invocation> | undefined;
  #exchange: Exchange | undefined;
  /** Undefined: it does not wait for a sandbox's response. */
  #awaited: SentRequest | undefined;
  #unsent = 0;
  /** Retries after a sandbox or the owner was lost. If it is not 0, a later failure is reported as that crash. */
  #repeated = 0;
  #left = false;

  constructor(context: InvocationContext, options: InvocationOptions) {
    this.#context = context;
    this.#options = options;
    this.#isBackground = options.viaPeer
      ? headerOf(options.request.headers, ATTEMPT_HEADER) !== undefined
      : options.holds !== undefined;
    this.#body = options.request.body === undefined ? undefined : new OnceBody(options.request.body);
    this.#reply = new Reply(context, options, this.#isBackground);
  }

  /** @param queueMs how long the request may wait for a slot */
  begin(queueMs: number, peerIsAhead: boolean): void {
    const { clock, run } = this.#context;
    const { name, revision, observed } = this.#options;
    const nowMs = clock.now();
    observed.function = name;
    observed.revision = revision;
    observed.queuedMs ??= nowMs;
    this.#ticket = this.#submit(queueMs, peerIsAhead, nowMs);
    run();
  }

  #submit(queueMs: number, peerIsAhead: boolean, nowMs: number): Ticket<Invocation> {
    const { revision, viaPeer, deadlineMs, affinity } = this.#options;
    const options = {
      deadlineMs: Math.min(nowMs + queueMs, deadlineMs),
      callerDeadlineMs: deadlineMs,
      viaPeer,
      peerIsAhead,
      affinity: affinity?.token,
      isBackground: this.#isBackground,
    };
    return this.#context.dispatcher.submit(revision.id, this, options, nowMs);
  }

  /** The caller disconnected, or its body cannot be passed on. */
  gone(how: Gone): void {
    const { clock, dispatcher } = this.#context;
    if (this.#left) return;
    this.#left = true;
    this.#reply.gone(how);
    if (this.#ticket !== undefined && dispatcher.cancel(this.#ticket, clock.now()))
      return this.#context.run();
    if (this.#exchange === undefined) return;
    if (how !== 'left' || this.#awaited === undefined || this.#isBackground) this.#exchange.cancel();
    else this.#abandon(this.#awaited, this.#exchange);
  }

  #abandon(sent: SentRequest, exchange: Exchange): void {
    const { checks, abandoned } = this.#context;
    const { request, revision } = this.#options;
    const { timeoutMs, concurrency } = revision.routing;
    checks.record(sent, 'abandoned');
    // With a concurrency limit the slot is watched instead (`quarantine`).
    if (concurrency > 0) return exchange.cancel();
    // At an outlier the request runs on: its response or timeout shows whether the sandbox is broken (OL3). A gRPC call has no timeout.
    if (!sent.endpoint.outcomes.isOutlier || request.isGrpc === true)
      abandoned.add(sent, exchange, timeoutMs);
  }

  // ---- effects of the dispatcher ------------------------------------------------------------------------------------

  reject(ticket: Ticket<Invocation>, reason: RejectReason): void {
    if (ticket === this.#standby) this.#standby = undefined;
    if (ticket !== this.#ticket) return;
    switch (reason) {
      case 'no-capacity':
        return this.#failWaiting(
          this.#options.deadlineMs <= this.#context.clock.now() ? 'deadline-exceeded' : reason,
        );
      case 'queue-full':
        return this.#failWaiting(reason);
      case 'not-owner':
        return this.#fail(reason);
      case 'rerouted':
        return this.#body?.isCopied === true ? this.#fail('no-capacity') : this.#reply.reroute();
      default:
        return unreachable(reason, 'rejection');
    }
  }

  dispatch(ticket: Ticket<Invocation>, endpoint: EndpointState): void {
    if (!this.#adopts(ticket)) return this.#giveBack(ticket, false);
    const forwarded = this.#isBackground && this.#options.viaPeer ? this.#context.forwardedCalls : undefined;
    if (forwarded?.isClosed === true) {
      this.#fail('no-capacity');
      return this.#giveBack(ticket, false);
    }
    if (this.#options.holds?.(() => this.dispatch(ticket, endpoint)) === true) return;
    const { request, target, revision, observed } = this.#options;
    const { peers, clock, metrics, dispatcher, checks } = this.#context;
    const { timeoutMs, concurrency } = revision.routing;
    const nowMs = clock.now();
    this.#reply.dispatchedMs = nowMs;
    if (request.isGrpc === true) dispatcher.streams(ticket, nowMs);
    metrics.queueSeconds.observe((nowMs - ticket.arrivedMs) / 1_000);
    const coldStart = ticket.demandedMs === undefined ? undefined : this.#noteColdStart(ticket, nowMs);
    this.#reply.coldStart = coldStart;
    const send = observed.sent(nowMs, endpoint.endpoint.sandbox, coldStart);
    observed.isCold ||= endpoint.sinceMs > ticket.arrivedMs;
    if (endpoint.sinceMs > ticket.arrivedMs && !endpoint.wasAwaited) {
      endpoint.wasAwaited = true;
      this.#context.onColdStart(revision.id, nowMs);
    }
    const isLimited = concurrency > 0;
    // IV3: the slot belongs to the attempt, not to the request.
    const attempt: Attempt = {
      ticket,
      endpoint,
      sentMs: nowMs,
      forwarded,
      slotTaken: true,
      again: false,
      isOverdue: false,
      pauseMs: 0,
      answersBefore: endpoint.answers,
    };
    this.#awaited = attempt;
    forwarded?.began(attempt, nowMs + timeoutMs);
    this.#exchange = peers.send(
      dispatcher.peers.targetOf(endpoint.endpoint),
      {
        address: endpoint.endpoint.address,
        method: request.method,
        target,
        headers: this.#headers(nowMs),
        body: this.#body,
        contentLength: request.contentLength,
        upgrade: request.upgrade,
        isGrpc: request.isGrpc,
        headTimeoutMs: timeoutMs,
        lingerMs: isLimited ? reactionMs(timeoutMs) : 0,
        hidesLeaving: isLimited && revision.isProgram,
      },
      {
        onInterim: (status, headers) => this.#reply.inform(status, headers, false),
        isSafe: this.#isSafe,
        onVerdict: (verdict) => this.#onVerdict(ticket, verdict),
        onSlowBody: () => dispatcher.slowBody(ticket, clock.now()),
        onActivity: () => void (endpoint.activeMs = clock.now()),
        onResponse: (status, headers, body) => {
          this.#awaited = undefined;
          if (dispatcher.answered(ticket, clock.now())) this.#context.run();
          checks.responded(attempt, outcomeOf(status, headers, request.isGrpc));
          this.#reply.respond(ticket, status, headers, body, false);
        },
        onFailure: (failure, error) => {
          send.failure = { why: failure, atMs: clock.now() };
          this.#awaited = undefined;
          this.#onFailure(failure, error, ticket, endpoint, attempt);
        },
        onDone: (finished, limitsItself) => {
          const end = (hasEnded: boolean): void => this.#onDone(ticket, attempt, hasEnded);
          if (limitsItself === true) checks.awaitRoom(endpoint, reactionMs(timeoutMs), end);
          else end(finished);
        },
      },
    );
  }

  #noteColdStart(ticket: Ticket<Invocation>, nowMs: number): ColdStart | undefined {
    const { metrics, times, startDelays, reachedQuota } = this.#context;
    const coldStart = takeColdStart(ticket, nowMs);
    if (coldStart === undefined) return undefined;
    metrics.coldStart(coldStart);
    times.cold(ticket.revision, coldStart);
    // A wait for a quota is no overload, which would refuse the cold starts of other prefixes.
    if (reachedQuota(this.#options.name, ticket.arrivedMs) === undefined)
      startDelays.started(coldStart, nowMs);
    return coldStart;
  }

  #headers(nowMs: number): [string, string][] {
    const { viaPeer, observed } = this.#options;
    const sender = viaPeer || this.#isBackground ? 'converted' : this.#context.isTrustedProxy;
    return observed.traced(headersToSend(this.#options, sender, nowMs));
  }

  forward(ticket: Ticket<Invocation>, owner: RevisionOwner): void {
    if (!this.#adopts(ticket)) return this.#giveBack(ticket, false);
    if (this.#options.holds?.(() => this.forward(ticket, owner)) === true) return;
    const { request, target, revision, affinity, observed } = this.#options;
    const { peers, clock, metrics, peerToken, position, dispatcher, run } = this.#context;
    const nowMs = clock.now();
    this.#reply.dispatchedMs = nowMs;
    metrics.forwarded.inc();
    if (this.#body !== undefined) this.#body.keepsCopy = true;
    const queueMs = ticket.deadlineMs - nowMs;
    const attempt = { over: false };
    const send = observed.sent(nowMs, undefined, undefined);
    const comeBack = (): void => {
      send.failure ??= { why: 'not-owner', atMs: clock.now() };
      attempt.over = true;
      dispatcher.forwardRefused(ticket, clock.now());
      run();
    };
    this.#exchange = peers.send(
      ownerTarget(owner),
      {
        address: `${this.#context.peerScheme}:${owner.peer}`,
        method: request.method,
        target,
        headers: [
          ...this.#headers(nowMs),
          ...hopHeaders({ revision: revision.id, queueMs, position: position() }, peerToken),
          [REPORT_HEADER, '1'],
          ...timingWish(request.headers),
          ...(affinity === undefined ? [] : [[AFFINITY_HEADER, affinity.token] as const]),
        ],
        body: this.#body,
        contentLength: request.contentLength,
        upgrade: request.upgrade,
        isGrpc: request.isGrpc,
        // Longer than the owner's own timeouts, so that the owner answers first.
        headTimeoutMs: queueMs + revision.routing.timeoutMs + UNREACHABLE_MS + 1_000,
        lingerMs: 0,
      },
      {
        onInterim: (status, headers) => this.#reply.inform(status, headers, true),
        isSafe: this.#isSafe,
        onVerdict: (verdict) => this.#onVerdict(ticket, verdict),
        onResponse: (status, headers, body) => {
          const isNotOwner = status === 421 && headerOf(headers, 'x-baton-error') === 'not-owner';
          if (!isNotOwner || this.#left) return this.#reply.respond(ticket, status, headers, body, true);
          body.cancel();
          // No sandbox has seen the request.
          if (this.#body?.rewind() === false) return this.#fail('no-capacity');
          comeBack();
        },
        onFailure: (failure, error) => {
          send.failure = { why: failure, atMs: clock.now() };
          if ((failure === 'refused' || failure === 'unsent' || failure === 'recalled') && !this.#left) {
            // No sandbox saw the request, so only its deadline limits the retries.
            return comeBack();
          }
          if (failure === 'unreachable') return this.#outlivesHost(ticket, error) ? comeBack() : undefined;
          if (failure === 'lost' && this.#repeats(ticket)) return comeBack();
          this.#fail(failure === 'timeout' ? 'function-timeout' : 'sandbox-crashed');
        },
        onDone: () => {
          if (attempt.over) return;
          attempt.over = true;
          dispatcher.done(ticket, clock.now());
          run();
        },
      },
    );
  }

  // ---- verdicts on the peer -----------------------------------------------------------------------------------------

  get #isSafe(): boolean {
    return SAFE.has(this.#options.request.method) && this.#body === undefined && !this.#isBackground;
  }

  /** IV4 */
  #onVerdict(ticket: Ticket<Invocation>, verdict: Verdict): void {
    const { dispatcher, clock, run } = this.#context;
    if (verdict === 'sound') {
      if (this.#standby !== undefined) dispatcher.cancel(this.#standby, clock.now());
      this.#standby = undefined;
      return;
    }
    // A host that only pauses would carry out a DELETE after the caller's next requests, and finish a long GET before its repeat.
    const { request, revision } = this.#options;
    const isDue =
      verdict === 'unreachable' || (SAFE.has(request.method) && clock.now() < ticket.extendedDeadlineMs);
    if (!isDue || this.#standby !== undefined || !this.#isRepeatable(this.#options)) return;
    this.#standby = this.#submit(revision.routing.queueTimeoutMs, false, clock.now());
    run();
  }

  /** The ticket has left the queue. @returns false: while that effect was postponed, the caller left or the standby became needless */
  #adopts(ticket: Ticket<Invocation>): boolean {
    if (this.#left) return false;
    if (ticket !== this.#standby) return ticket === this.#ticket;
    const send = this.#options.observed.sends.at(-1);
    if (send !== undefined) send.failure = { why: 'unreachable', atMs: this.#context.clock.now() };
    this.#context.metrics.retries.inc('unreachable');
    this.#repeated++;
    this.#ticket = ticket;
    this.#standby = undefined;
    this.#awaited = undefined;
    this.#exchange?.cancel();
    return true;
  }

  /** IV2. @returns whether to send it again; if not, it has failed */
  #outlivesHost(ticket: Ticket<Invocation>, { message }: Error): boolean {
    const isRepeated = this.#isRepeatable(ticket);
    if (isRepeated) this.#repeated++;
    else this.#fail('worker-lost', `${message}; the function may have received the request`);
    return isRepeated;
  }

  // ---- events from the sandbox --------------------------------------------------------------------------------------

  #onFailure(
    failure: UpstreamFailure,
    error: Error,
    ticket: Ticket<Invocation>,
    endpoint: EndpointState,
    attempt: Attempt,
  ): void {
    const { dispatcher, clock, metrics, endings, run, onRefused, checks } = this.#context;
    const { request, revision, callId, name, observed } = this.#options;
    switch (failure) {
      case 'refused':
      case 'unsent': {
        if (failure === 'refused') onRefused(endpoint);
        // `unsent` is a problem of this data plane, such as a lack of file descriptors.
        const isLast = failure === 'unsent' && ++this.#unsent >= MAX_UNSENT;
        if (this.#left || isLast) return this.#fail(failure === 'unsent' ? 'no-capacity' : 'sandbox-crashed');
        metrics.retries.inc(failure);
        if (failure === 'unsent' && this.#unsent > 1) {
          attempt.again = true;
          attempt.pauseMs = UNSENT_PAUSE_MS;
          return;
        }
        attempt.slotTaken = false;
        if (failure === 'refused') {
          // Retries are not limited here: each one ejects an endpoint, and a dead worker may have had many.
          dispatcher.refused(ticket, clock.now());
        } else dispatcher.requeue(ticket, clock.now());
        return run();
      }
      case 'recalled':
      case 'unreachable':
        attempt.again = failure === 'recalled' || this.#outlivesHost(ticket, error);
        if (attempt.again) metrics.retries.inc('unreachable');
        return;
      case 'lost':
        // An upload that its caller has broken off is lost too.
        if (!this.#left) checks.record(attempt, 'failed');
        if (this.#repeats(ticket)) {
          metrics.retries.inc(failure);
          attempt.again = true;
          if (this.#repeated === limits.crashRetries) attempt.pauseMs = LAST_REPEAT_PAUSE_MS;
          return;
        }
        observed.gaveUp();
        return endings.ask(endpoint.endpoint.sandbox, (why) =>
          this.#fail('sandbox-crashed', why && `the sandbox exited before it responded: ${why}`),
        );
      case 'timeout':
        checks.record(attempt, 'failed');
        attempt.isOverdue = this.#isBackground;
        if (attempt.isOverdue) return observed.gaveUp();
        // With a concurrency limit the slot is watched instead (`quarantine`).
        if (revision.routing.concurrency === 0 && !this.#left)
          checks.timedOut(attempt, revision.routing.timeoutMs, request.isGrpc === true);
        observed.gaveUp();
        return this.#fail('function-timeout');
      case 'unsupported':
        return this.#fail('unsupported', error.message);
      case 'protocol':
        checks.record(attempt, 'failed');
        this.#context.logBadAnswer({ callId, function: name, why: error.message });
        observed.gaveUp();
        return this.#fail('bad-response', `the sandbox sent an invalid HTTP response: ${error.message}`);
      default:
        return unreachable(failure, 'upstream failure');
    }
  }

  #onDone(ticket: Ticket<Invocation>, attempt: Attempt, finished: boolean): void {
    if (!attempt.slotTaken) return;
    const { dispatcher, clock, abandoned } = this.#context;
    const isLimited = this.#options.revision.routing.concurrency > 0;
    attempt.slotTaken = false;
    attempt.forwarded?.ended(attempt);
    if (this.#left) abandoned.ended(attempt, finished);
    // The sandbox may still be working on the request, and its end cannot be observed.
    if (!finished && isLimited) dispatcher.quarantine(ticket, clock.now());
    if (attempt.isOverdue) this.#endOverdue(ticket, attempt.endpoint, finished && isLimited);
    if (attempt.pauseMs > 0) clock.after(attempt.pauseMs, () => this.#giveBack(ticket, true));
    else this.#giveBack(ticket, attempt.again);
  }

  /** The next attempt must not run beside this one, and only the end of its sandbox stops a handler that ignores its signal. */
  #endOverdue(ticket: Ticket<Invocation>, { endpoint }: EndpointState, hasEnded: boolean): void {
    if (hasEnded) return this.#fail('function-timeout');
    const { dispatcher, clock, onQuarantined, checks } = this.#context;
    dispatcher.quarantine(ticket, clock.now());
    onQuarantined();
    const stopped = checks.untilStopped(endpoint.address, this.#options.revision);
    void stopped.then(() => this.#fail('function-timeout'));
  }

  /** Frees the slot, and returns the request to the queue if it is tried again. */
  #giveBack(ticket: Ticket<Invocation>, again: boolean): void {
    const { dispatcher, clock, run } = this.#context;
    if (again && !this.#left) dispatcher.requeue(ticket, clock.now());
    else dispatcher.done(ticket, clock.now());
    run();
  }

  #isRepeatable({ deadlineMs }: { readonly deadlineMs: number }): boolean {
    if (this.#isBackground || this.#left || this.#repeated >= limits.crashRetries) return false;
    if (!IDEMPOTENT.has(this.#options.request.method) || this.#body?.started === true) return false;
    return deadlineMs > this.#context.clock.now();
  }

  /** IV2, for a request that a sandbox may have seen. @returns whether to send it again */
  #repeats(ticket: Ticket<Invocation>): boolean {
    if (!this.#isRepeatable(ticket) || !this.#context.dispatcher.mayRetry(ticket.revision)) return false;
    this.#repeated++;
    return true;
  }

  #failWaiting(why: ErrorReason): void {
    const { clock, reachedQuota, isCutOff } = this.#context;
    const cause = isCutOff()
      ? 'this data plane has no contact with a leader'
      : reachedQuota(this.#options.name, this.#ticket?.arrivedMs ?? clock.now());
    this.#fail(
      why,
      cause === undefined || this.#repeated > 0 ? undefined : `${ANSWERS[why].message}; ${cause}`,
    );
  }

  #fail(why: ErrorReason, message?: string): void {
    // After a crash these reasons would be misleading. A peer would also send the request again after `not-owner`, as if no sandbox had seen it.
    const isHiding = this.#repeated > 0 && (why === 'no-capacity' || why === 'not-owner');
    this.#reply.fail(isHiding ? 'sandbox-crashed' : why, message);
  }
}
