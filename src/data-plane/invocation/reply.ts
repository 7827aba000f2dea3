/**
 * The caller's side of an `Invocation` (invocation.ts), which takes a request from its queue to its response.
 * It sends the one response or error that the caller gets, however many attempts there were. It converts the
 * response's headers, and counts and times the request. It can also end a streamed response early, when the
 * response's sandbox has to stop.
 */
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { Send } from '../../core/requests/ended-request.ts';
import type { RequestTimes } from '../../core/timing/request-times.ts';
import type { ByteSource, Trailers } from '../../ports/byte-stream.ts';
import type { Gone, HeaderList } from '../../ports/http-front.ts';
import type { Clock } from '../../ports/system.ts';
import { BODY_FAILURES, respondError, type ErrorReason } from '../http/answers.ts';
import { DISCARD } from '../http/file-times.ts';
import { addCacheRule, headerOf, isUnchangedFile, responseHeaders } from '../http/headers.ts';
import { TAKEN_BACK_HEADER } from '../http/peer-hop.ts';
import { restorePrefix } from '../http/restore-prefix.ts';
import { serverTiming, wantsTiming } from '../http/server-timing.ts';
import type { DataPlaneMetrics } from '../monitoring/metrics.ts';
import { InterruptibleBody } from './interruptible-body.ts';
import { addAffinityOf, type InvocationOptions } from './invocation-options.ts';

export interface ReplyContext {
  readonly clock: Clock;
  readonly metrics: DataPlaneMetrics;
  readonly times: RequestTimes;
  readonly isTrustedProxy: (address: string) => boolean;
}

export interface Response {
  readonly status: number;
  readonly headers: HeaderList;
  readonly body: ByteSource;
}

const CUT = 'the response was cut off: its sandbox had to stop, and the response had outlasted its timeout';
/**
 * The trailers of a gRPC call that is cut off. The status is UNAVAILABLE, after which a client calls again.
 */
const GRPC_CUT: Trailers = [
  ['grpc-status', '14'],
  ['grpc-message', CUT],
];

export class Reply {
  readonly #context: ReplyContext;
  readonly #options: InvocationOptions;
  readonly #isBackground: boolean;
  #answered = false;
  /** The body of a response that the caller does not get, while it is read. */
  #discarded: ByteSource | undefined = undefined;
  /** The body of a response that the data plane may have to end. */
  #stream: InterruptibleBody | undefined = undefined;

  /** @param isBackground whether this is an attempt of an asynchronous call, which is not timed */
  constructor(context: ReplyContext, options: InvocationOptions, isBackground: boolean) {
    this.#context = context;
    this.#options = options;
    this.#isBackground = isBackground;
  }

  /** Passes on an interim (1xx) response. `fromPeer` is true if it comes from another data plane. */
  inform(status: number, headers: HeaderList, fromPeer: boolean): void {
    const { request, callId } = this.#options;
    if (!this.#answered) request.inform?.(status, responseHeaders(headers, callId, fromPeer));
  }

  respond(ticket: Ticket<unknown>, send: Send, { status, headers, body: source }: Response): void {
    const { metrics, clock, isTrustedProxy } = this.#context;
    const { request, callId, revision, mount, observed } = this.#options;
    if (ticket.stream !== undefined && ticket.stream !== 'framed')
      this.#stream = new InterruptibleBody(source);
    const body = this.#stream ?? source;
    if (observed.visit?.triesAnother(revision, status, headers) === true) return this.#discard(send, body);
    this.#answered = true;
    const fromPeer = send.sandbox === undefined;
    observed.decidedBy(send, undefined);
    metrics.requests.inc((fromPeer ? headerOf(headers, 'x-baton-error') : undefined) ?? 'ok');
    const now = clock.now();
    metrics.headSeconds.observe((now - send.sentMs) / 1_000);
    const answer = responseHeaders(headers, callId, fromPeer);
    if (mount !== undefined) restorePrefix(answer, mount);
    // A request that was forwarded to another data plane has been timed there, and the response has that
    // report.
    if (fromPeer) observed.takeReport(answer);
    else if (!this.#isBackground) this.#noteTimes(ticket, send, now, answer);
    addCacheRule(request.method, answer);
    addAffinityOf(this.#options, status, answer, ticket.endpoint?.token, isTrustedProxy);
    if (!isUnchangedFile(request, status, answer)) return request.respond(status, answer, body);
    request.respond(304, answer, undefined);
    body.start(DISCARD);
  }

  /** Ends a WebSocket or an event stream in good order, so that its client reconnects. */
  close(): void {
    const { request, observed } = this.#options;
    // Only the HTTP server's side knows where the frames of a WebSocket end, so it has to close that
    // connection.
    if (observed.status === 101) request.abort();
    else this.#stream?.interrupt();
  }

  /** Ends the response with an error, if its body is an `InterruptibleBody` that is still open. */
  cut(): void {
    if (this.#stream?.isOpen !== true) return;
    if (this.#answered) this.#options.observed.bodyBroke(CUT);
    this.#stream.interrupt(this.#options.request.isGrpc === true ? GRPC_CUT : new Error(CUT));
  }

  fail(reason: ErrorReason, message?: string, headers?: HeaderList): void {
    if (this.#answered) return;
    this.#answered = true;
    this.#context.metrics.requests.inc(reason);
    respondError(this.#options.request, this.#options.callId, reason, message, headers);
  }

  /** Handles a caller that has disconnected, or whose body cannot be passed on. */
  gone(how: Gone): void {
    if (how !== 'left') return this.fail(BODY_FAILURES[how]);
    this.#options.observed.left();
    if (!this.#answered) this.#context.metrics.requests.inc('client-left');
    this.#answered = true;
    this.#discarded?.cancel();
  }

  /** Has the request routed again. Another `Invocation` will respond to it. */
  reroute(): void {
    this.#answered = true;
    this.#options.onRerouted();
  }

  /**
   * Has a request that was taken back from its sandbox routed again. If another data plane has forwarded it,
   * that one does so, because its own timeouts would run on.
   */
  handBack(): void {
    if (this.#options.viaPeer) this.fail('not-owner', undefined, [[TAKEN_BACK_HEADER, '1']]);
    else if (!this.#answered) this.reroute();
  }

  /**
   * Drops the response of a revision that lacks a page's file (visit.ts), and routes the request again. It
   * first reads the body to its end, which preserves the connection and frees the slot.
   */
  #discard(send: Send, body: ByteSource): void {
    const { clock } = this.#context;
    send.failure = { why: 'missing-file', atMs: clock.now() };
    const end = (): void => {
      this.#discarded = undefined;
      if (!this.#answered) this.reroute();
    };
    this.#discarded = body;
    body.start({ ...DISCARD, end, fail: end });
  }

  #noteTimes(
    { arrivedMs, endpoint, revision }: Ticket<unknown>,
    { sentMs, coldStart }: Send,
    now: number,
    answer: [string, string][],
  ): void {
    const isWarm = endpoint !== undefined && endpoint.sinceMs <= arrivedMs;
    if (isWarm) this.#context.times.warm(revision, now - arrivedMs);
    if (!wantsTiming(this.#options.request.headers)) return;
    answer.push(['server-timing', serverTiming(sentMs - arrivedMs, now - sentMs, coldStart)]);
  }
}
