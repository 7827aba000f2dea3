/**
 * The outermost wrapper of a request, and its record. The receptions and the runs of asynchronous calls
 * create it, and the later stages note in it what happens. Every response passes it, whoever sends it, so it
 * is the one place that knows how a request ended. It also applies the last changes to a response: default
 * headers, the error page for browsers, and compression.
 *
 *   OB1  `onEnded` is called at most once. It is called for every request that gets a response or whose
 *        caller leaves, unless the request is ignored, or is an attempt of a call that was not sent.
 *   OB2  A request that passes two data planes ends only in the first.
 */
import type { RoutedRevision } from '../../core/model/function.ts';
import type { ColdStart } from '../../core/model/messages/timing.ts';
import {
  CLIENT_LEFT,
  type EndedRequest,
  type RequestKind,
  type Send,
} from '../../core/requests/ended-request.ts';
import type { RequestTrace } from '../../core/requests/trace-context.ts';
import type { FunctionName, SandboxId } from '../../lib/ids.ts';
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';
import type { Gone, HeaderList, InboundRequest } from '../../ports/http-front.ts';
import type { Clock } from '../../ports/system.ts';
import type { Tracer } from '../../ports/tracer.ts';
import type { Compression } from '../compression/compression.ts';
import { ANSWERS, errorMessageOf, type ErrorReason } from '../http/answers.ts';
import { errorPage, pageHeaders, wantsPage } from '../http/error-page.ts';
import { headerOf } from '../http/headers.ts';
import type { Visit } from '../http/visit.ts';
import { readReport, REPORT_HEADER, writeReport } from './owner-report.ts';
import { beginTrace, withTraceparent } from './tracing.ts';

export interface RequestObserver {
  readonly clock: Clock;
  readonly tracer: Tracer | undefined;
  /**
   * Is called when a request has ended. It must not retain `ended`, which refers to the request's headers.
   */
  readonly onEnded: (ended: EndedRequest) => void;
}

const HSTS = 'strict-transport-security';
const ROBOTS = 'x-robots-tag';
const BROKEN = 'the connection to the sandbox was lost during the response';

export class ObservedRequest implements InboundRequest, EndedRequest {
  readonly method: string;
  readonly host: string;
  readonly headers: HeaderList;
  readonly body: ByteSource | undefined;
  readonly contentLength: number | undefined;
  readonly upgrade: string | undefined;
  readonly isGrpc: boolean | undefined;
  readonly isEncrypted: boolean;
  readonly target: string;
  readonly callId: string;
  readonly arrivedMs: number;
  /** The attempts at sandboxes or at the revision's owner, in order. */
  readonly sends: Send[] = [];
  readonly trace: RequestTrace | undefined;
  /** The time at which an asynchronous call was due. It is set only for the attempt of such a call. */
  dueMs: number | undefined = undefined;
  kind: RequestKind;
  function: FunctionName | undefined = undefined;
  revision: RoutedRevision | undefined = undefined;
  visit: Visit | undefined = undefined;
  status = 0;
  grpcStatus: number | undefined = undefined;
  /**
   * The code of baton's own error, or of another abnormal end. It is undefined for a function's normal
   * response.
   */
  reason: string | undefined = undefined;
  message = '';
  /** The id of the asynchronous call that this request has submitted. */
  acceptedId = '';
  isCold = false;
  /** The value of `Strict-Transport-Security`, unless the response has its own. */
  hsts: string | undefined = undefined;
  /**
   * Whether the function is a preview. Search engines must not list its response, unless that has its own
   * `X-Robots-Tag`.
   */
  isPreview = false;
  /** The compression for the function's response. Without it, the body stays as it is. */
  compression: Compression | undefined = undefined;
  queuedMs: number | undefined = undefined;
  headMs: number;
  endMs: number;
  readonly #request: InboundRequest;
  readonly #observer: RequestObserver;
  readonly #reportsToPeer: boolean;
  #isOver: boolean;
  #gone: Gone | undefined = undefined;
  #onGone: ((how: Gone) => void) | undefined = undefined;

  /** @param kind is `hop` if another data plane has forwarded the request */
  constructor(request: InboundRequest, callId: string, observer: RequestObserver, kind: RequestKind | 'hop') {
    this.method = request.method;
    this.host = request.host;
    const { tracer } = observer;
    this.trace = tracer === undefined || kind === 'hop' ? undefined : beginTrace(request.headers, tracer);
    // A submitted call is stored with these headers, so its attempts continue the trace.
    this.headers = this.trace === undefined ? request.headers : withTraceparent(request.headers, this.trace);
    this.body = request.body;
    this.contentLength = request.contentLength;
    this.upgrade = request.upgrade;
    this.isGrpc = request.isGrpc;
    this.isEncrypted = request.isEncrypted;
    this.target = request.target;
    this.callId = callId;
    this.arrivedMs = this.headMs = this.endMs = observer.clock.now();
    this.kind = kind === 'hop' ? 'request' : kind;
    this.#request = request;
    this.#observer = observer;
    this.#isOver = kind === 'hop';
    this.#reportsToPeer = kind === 'hop' && headerOf(request.headers, REPORT_HEADER) !== undefined;
    request.onGone((how) => {
      const hasResponse = this.status !== 0;
      this.#gone = how;
      if (how === 'left') this.left();
      this.#onGone?.(how);
      // The caller has stalled, so the rest of the response's body has just been cancelled. Compression may
      // not even have sent the headers yet, so the connection is aborted.
      if (hasResponse && how === 'stalled') request.abort();
    });
  }

  get protocol(): InboundRequest['protocol'] {
    return this.#request.protocol;
  }

  get remoteAddress(): string {
    return this.#request.remoteAddress;
  }

  /**
   * Whether the response has ended, or the caller has left. It is also true for a request that is not
   * recorded here, because it is ignored or another data plane has forwarded it.
   */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Leaves the request out of all records, as for health checks and scrapes. */
  ignore(): void {
    this.#isOver = true;
  }

  /**
   * Records an attempt.
   * @param sandbox is undefined if the attempt goes to the data plane that owns the revision
   */
  sent(sentMs: number, sandbox: SandboxId | undefined, coldStart: ColdStart | undefined): Send {
    const spanId = this.trace?.isSampled === true ? this.#observer.tracer?.newSpanId() : undefined;
    const send = { sentMs, sandbox, coldStart, spanId, failure: undefined, report: undefined };
    // The record divides a request's time into stages that do not overlap. So a hedge (a second, parallel
    // attempt) ends the stage of the attempt before it.
    const previous = this.sends.at(-1);
    if (previous !== undefined) previous.failure ??= { why: 'unreachable', atMs: sentMs };
    this.sends.push(send);
    return send;
  }

  /**
   * Notes that the caller gets this attempt's response or failure. The time until then belongs to it, and a
   * later hedge is left out.
   */
  decidedBy(send: Send, why: string | undefined): void {
    if (this.sends.length > 1) this.sends.length = this.sends.indexOf(send) + 1;
    send.failure = why === undefined ? undefined : { why, atMs: Number.POSITIVE_INFINITY };
  }

  /** Makes the span of the latest send the parent of the function's spans. */
  traced(headers: [string, string][]): [string, string][] {
    const { trace, sends } = this;
    const spanId = trace === undefined ? undefined : sends.at(-1)?.spanId;
    return trace === undefined || spanId === undefined
      ? headers
      : withTraceparent(headers, { ...trace, spanId });
  }

  /**
   * Takes the report (owner-report.ts) of the data plane to which the request was forwarded out of the
   * response headers.
   */
  takeReport(headers: [string, string][]): void {
    const at = headers.findIndex(([name]) => name === REPORT_HEADER);
    const send = this.sends.at(-1);
    if (at === -1 || send === undefined) return;
    send.report = readReport(headers.splice(at, 1)[0]?.[1] ?? '');
    this.isCold ||= send.report?.isCold === true;
    this.message = send.report?.message ?? '';
  }

  /**
   * Notes that the caller has left. After the response headers that is a normal end, as of a stream of
   * events.
   */
  left(): void {
    if (this.status === 0) {
      this.status = CLIENT_LEFT;
      this.reason = this.kind === 'attempt' ? 'interrupted' : 'client-left';
      this.headMs = this.#observer.clock.now();
      return this.#end(this.headMs);
    }
    this.#end(this.#observer.clock.now());
  }

  onGone(handler: (how: Gone) => void): void {
    this.#onGone = handler;
    if (this.#gone !== undefined) handler(this.#gone);
  }

  inform(status: number, headers: HeaderList): void {
    this.#request.inform?.(status, headers);
  }

  respond(status: number, given: HeaderList, body: ByteSource | Uint8Array | undefined): void {
    const secured = withDefault(given, HSTS, this.hsts);
    const headers = this.isPreview ? withDefault(secured, ROBOTS, 'noindex') : secured;
    this.status = status;
    this.headMs = this.endMs = this.#observer.clock.now();
    const isBytes = body === undefined || body instanceof Uint8Array;
    if (status >= 400 || this.isGrpc === true) this.#readError(headers, isBytes ? body : undefined);
    else if (this.kind === 'submission')
      this.acceptedId = headerOf(headers, 'location')?.split('/').at(-1) ?? '';
    if (this.reason !== undefined && body instanceof Uint8Array && wantsPage(this.headers))
      this.#passOn(status, pageHeaders(headers), errorPage(this));
    else this.#passOn(status, headers, body);
  }

  #passOn(status: number, headers: HeaderList, body: ByteSource | Uint8Array | undefined): void {
    if (this.#reportsToPeer)
      return this.#request.respond(status, [...headers, [REPORT_HEADER, writeReport(this)]], body);
    const continues = body !== undefined && !(body instanceof Uint8Array) && status !== 101 && !this.#isOver;
    if (!continues) this.#end(this.headMs);
    const sent = continues ? new ObservedBody(body, this) : body;
    if (this.compression === undefined || sent instanceof Uint8Array)
      this.#request.respond(status, headers, sent);
    else this.compression.respond(this.#request, status, headers, sent);
  }

  abort(): void {
    this.#request.abort();
  }

  bodyEnded(trailers: Trailers | undefined): void {
    if (trailers !== undefined && this.isGrpc === true) this.#readGrpcStatus(trailers);
    this.#end(this.#observer.clock.now());
  }

  bodyBroke(message: string = BROKEN): void {
    if (this.reason === undefined) {
      this.reason = 'broken-response';
      this.message = message;
    }
    this.#end(this.#observer.clock.now());
  }

  #readError(headers: HeaderList, body: Uint8Array | undefined): void {
    if (this.isGrpc === true) this.#readGrpcStatus(headers);
    this.reason = headerOf(headers, 'x-baton-error');
    const thrown = this.status === 500 ? headerOf(headers, 'x-function-error') : undefined;
    if (thrown !== undefined) this.message = `the handler threw ${thrown}`;
    if (this.reason === undefined) return;
    if (Object.hasOwn(ANSWERS, this.reason)) this.status = ANSWERS[this.reason as ErrorReason].status;
    this.message ||= errorMessageOf(headers, body) ?? '';
  }

  #readGrpcStatus(fields: HeaderList): void {
    const status = headerOf(fields, 'grpc-status');
    if (status !== undefined && /^\d{1,2}$/.test(status)) this.grpcStatus = Number(status);
  }

  #end(nowMs: number): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.endMs = nowMs;
    if (this.kind !== 'attempt' || !isUnsent(this)) this.#observer.onEnded(this);
  }
}

function withDefault(headers: HeaderList, name: string, value: string | undefined): HeaderList {
  return value === undefined || headerOf(headers, name) !== undefined ? headers : [...headers, [name, value]];
}

/** The errors of a data plane which mean that no sandbox saw the request. */
export const UNSENT: ReadonlySet<string> = new Set(['no-capacity', 'queue-full', 'overloaded', 'not-owner']);

/**
 * Whether no sandbox has received the attempt. An asynchronous call that found no room at a sandbox keeps
 * waiting, and has not used an attempt.
 */
function isUnsent({ reason, sends }: EndedRequest): boolean {
  return sends.length === 0 || UNSENT.has(reason ?? '');
}

/** Passes a response body through, and reports its end. */
class ObservedBody implements ByteSource, ByteSink {
  readonly #source: ByteSource;
  readonly #request: ObservedRequest;
  #sink: ByteSink | undefined = undefined;

  constructor(source: ByteSource, request: ObservedRequest) {
    this.#source = source;
    this.#request = request;
  }

  start(sink: ByteSink): void {
    this.#sink = sink;
    this.#source.start(this);
  }

  resume(): void {
    this.#source.resume();
  }

  cancel(): void {
    this.#request.bodyEnded(undefined);
    this.#source.cancel();
  }

  write(chunk: Uint8Array): boolean {
    return this.#sink?.write(chunk) ?? false;
  }

  end(trailers?: Trailers): void {
    this.#request.bodyEnded(trailers);
    this.#sink?.end(trailers);
  }

  fail(error: Error): void {
    this.#request.bodyBroke();
    this.#sink?.fail(error);
  }
}
