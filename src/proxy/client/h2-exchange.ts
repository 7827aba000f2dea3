/**
 * One gRPC call to a sandbox, as a stream of an HTTP/2 session. h2-upstream.ts creates it, and it waits in a
 * pool (h2-pool.ts) until a session (h2-session.ts) has room. ports/upstream.ts defines its handlers. A reset
 * stream, or a failure after the response head, reaches the caller as a gRPC status.
 *
 *   HX1  Every exchange ends in exactly one `onDone`, after all other handlers.
 *   HX2  A call that its sandbox may have processed is not sent again.
 *   HX3  After `cancel`, no handler but `onDone` is called.
 */
import { constants, type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import type { Trailers } from '../../ports/byte-stream.ts';
import type { Exchange, UpstreamFailure, UpstreamHandlers, UpstreamRequest } from '../../ports/upstream.ts';
import { BodyPipe } from '../common/body-pipe.ts';
import { statusOfReset, statusTrailers, UNAVAILABLE } from '../common/grpc-calls.ts';
import { passableTrailers } from '../common/h1-fields.ts';
import { CallBody } from './h2-call-body.ts';
import { fieldsOf, listOf, statusOf } from '../common/h2-fields.ts';
import type { H2Windows } from '../common/h2-windows.ts';

/** The part of a session that its exchanges use. */
export interface Carrier {
  readonly client: ClientHttp2Session;
  readonly windows: H2Windows;
  /**
   * The id of the last stream that the sandbox will process. It is infinite until the sandbox sends GOAWAY.
   */
  readonly lastStreamId: number;
  reset(stream: ClientHttp2Stream, code: number): void;
  /** Calls `run` once the sandbox has read all that was sent until now, or the session has ended. */
  afterReading(run: () => void): void;
  breakOff(): void;
}

/**
 * The state of a call. `waiting` has no stream yet, `head` waits for the response head, and `body` reads the
 * body. A call that is `given-up` was cancelled or has failed, and is `over` once `onDone` has been called.
 */
type Phase = 'waiting' | 'head' | 'body' | 'given-up' | 'over';

const NOTHING = (): void => undefined;

export class H2Exchange implements Exchange {
  readonly request: UpstreamRequest;
  readonly #handlers: UpstreamHandlers;
  /** Is called when the call needs another session, because no sandbox has processed it. */
  readonly #onWaiting: (exchange: H2Exchange) => void;
  readonly #upload: CallBody | undefined;
  #phase: Phase = 'waiting';
  #carrier: Carrier | undefined = undefined;
  #queue: Set<H2Exchange> | undefined = undefined;
  /** Resets the call's current stream. */
  #reset: (code: number) => void = NOTHING;
  /** The body of the response. */
  #answer: BodyPipe = new BodyPipe(NOTHING, NOTHING);
  /** The response's trailers. The list is empty if the head was the whole response. */
  #trailers: Trailers | undefined = undefined;
  #isRepeated = false;
  #error: Error | undefined = undefined;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(
    request: UpstreamRequest,
    handlers: UpstreamHandlers,
    onWaiting: (exchange: H2Exchange) => void,
  ) {
    this.request = request;
    this.#handlers = handlers;
    this.#onWaiting = onWaiting;
    const onBroken = (): void => this.fail('lost', new Error('the request body ended early'));
    this.#upload = request.body === undefined ? undefined : new CallBody(request.body, onBroken);
  }

  get isWaiting(): boolean {
    return this.#phase === 'waiting';
  }

  /** Adds the call to a pool's queue. It removes itself if it is given up. */
  waitIn(queue: Set<H2Exchange>): void {
    this.#queue = queue.add(this);
  }

  /** Sends the call on a session that has room for it. */
  begin(carrier: Carrier): ClientHttp2Stream {
    const { method, target, headers } = this.request;
    const { host = '', ...fields } = fieldsOf(headers);
    const stream = carrier.client.request(
      // Servers take `te` as the sign that no proxy on the way drops trailers.
      { ':method': method, ':path': target, ':authority': host, ...fields, te: 'trailers' },
      // Waiting for trailers costs another frame, so only a call that announces some does it.
      { endStream: this.#upload === undefined, waitForTrailers: fields['trailer'] !== undefined },
    );
    this.#phase = 'head';
    this.#carrier = carrier;
    this.#reset = (code) => carrier.reset(stream, code);
    // Node emits `response` in a later tick. On a socket that is written in JavaScript (entry-socket.ts),
    // data may come before it.
    this.#answer = new BodyPipe(
      () => void stream.resume(),
      () => this.#giveUp(),
    );
    stream.on('headers', (_fields: object, _flags: number, raw: string[]) => this.#onInterim(raw));
    stream.on('response', (_fields: object, flags: number, raw: string[]) => this.#onHead(flags, raw));
    stream.on('trailers', (_fields: object, _flags: number, raw: string[]) => {
      this.#trailers = passableTrailers(listOf(raw)) ?? [];
    });
    carrier.windows.read(
      stream,
      (chunk) => this.#answer.push(chunk),
      () => carrier.breakOff(),
    );
    stream.once('end', () => {
      const isWhole = this.#trailers !== undefined || (stream.rstCode === 0 && !carrier.client.destroyed);
      if (this.#phase === 'body' && isWhole) this.#complete(stream);
    });
    stream.on('error', (error) => {
      this.#error = error;
    });
    stream.once('close', () => this.#onClose(carrier, stream));
    this.#watch(carrier);
    this.#upload?.sendOn(stream);
    return stream;
  }

  /**
   * Queues the call again, after its session has ended or refused it without processing it. The second time,
   * the call fails instead.
   */
  again(): void {
    this.#disarm();
    this.#phase = 'waiting';
    if (this.#isRepeated) return this.fail('unsent', new Error('the sandbox is not accepting calls'));
    this.#isRepeated = true;
    this.#upload?.takeBack();
    this.#onWaiting(this);
  }

  cancel(): void {
    this.#answer.cancel();
    this.#giveUp();
  }

  isUnsent(): boolean {
    return this.#phase === 'waiting' && this.#upload?.isStarted !== true;
  }

  breakOff(error: Error): void {
    this.fail('unreachable', error);
    this.#carrier?.breakOff();
  }

  /**
   * Gives the call up, and reports the failure: as a gRPC status if the response has begun, else to
   * `onFailure`.
   */
  fail(failure: UpstreamFailure, error: Error): void {
    const phase = this.#phase;
    this.#giveUp();
    if (phase === 'body') this.#answer.end(statusTrailers(UNAVAILABLE, error.message));
    // If a part of the request's body was read already, that part is gone. The failure is then `lost`, so
    // that the call is not sent elsewhere (HX2).
    else if (phase === 'waiting')
      this.#handlers.onFailure(this.#upload?.isStarted === true ? 'lost' : failure, error);
    else if (phase === 'head') this.#handlers.onFailure(failure, error);
  }

  // ---- events of the stream -------------------------------------------------------------------------------

  #onInterim(raw: readonly string[]): void {
    const status = statusOf(raw);
    if (this.#phase === 'head' && status > 100) this.#handlers.onInterim?.(status, listOf(raw));
  }

  #onHead(flags: number, raw: readonly string[]): void {
    if (this.#phase !== 'head') return;
    this.#phase = 'body';
    this.#upload?.release();
    if ((flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0) {
      this.#trailers = [];
      this.#answer.end();
    }
    this.#handlers.onResponse(statusOf(raw), listOf(raw), this.#answer);
  }

  /**
   * Handles the close of the call's stream. Unless the call has ended already, it is repeated, fails, or gets
   * a gRPC status.
   */
  #onClose(carrier: Carrier, stream: ClientHttp2Stream): void {
    const isLost = carrier.client.destroyed;
    if (this.#phase === 'given-up') return this.#linger(carrier);
    if (this.#phase === 'body') {
      this.#trailers = isLost
        ? statusTrailers(UNAVAILABLE, 'the connection to the function was lost')
        : trailersOfReset(stream.rstCode);
      return this.#complete(stream);
    }
    if (this.#phase !== 'head') return;
    const isUnprocessed =
      stream.rstCode === constants.NGHTTP2_REFUSED_STREAM || Number(stream.id) > carrier.lastStreamId;
    if (isUnprocessed && this.#upload?.isWhole !== false) return this.again();
    if (isLost) {
      const error = this.#error ?? new Error('the connection closed');
      const isProtocol = 'code' in error && error.code === 'ERR_HTTP2_ERROR';
      this.#handlers.onFailure(isProtocol ? 'protocol' : 'lost', error);
    } else {
      // The sandbox has reset the stream before any head. The caller gets a head with the matching gRPC
      // status.
      this.#answer.end();
      const trailers = trailersOfReset(stream.rstCode);
      this.#handlers.onResponse(200, [['content-type', 'application/grpc'], ...trailers], this.#answer);
    }
    this.#complete(stream);
  }

  // ---- ends -----------------------------------------------------------------------------------------------

  #complete(stream: ClientHttp2Stream): void {
    // The sandbox may respond before it has read the whole request, and then does not want the rest.
    if (!stream.writableFinished)
      this.#reset(stream.writableEnded ? constants.NGHTTP2_CANCEL : constants.NGHTTP2_NO_ERROR);
    this.#upload?.stop();
    this.#answer.end(this.#trailers);
    this.#done(true);
  }

  /** Cancels the exchange. The handlers then get nothing but onDone (HX3). */
  #giveUp(): void {
    const phase = this.#phase;
    if (phase === 'given-up' || phase === 'over') return;
    this.#phase = 'given-up';
    this.#disarm();
    this.#upload?.stop();
    if (phase !== 'waiting') return this.#reset(constants.NGHTTP2_CANCEL);
    this.#queue?.delete(this);
    queueMicrotask(() => this.#done(true));
  }

  /**
   * Ends a call that was given up, after its stream has closed. Nothing shows when the sandbox stops working
   * on it, so this waits, for at most `lingerMs`, until the sandbox has read the reset.
   */
  #linger(carrier: Carrier): void {
    const { lingerMs } = this.request;
    if (lingerMs === 0) return this.#done(false);
    this.#timer = setTimeout(() => this.#done(false), lingerMs);
    carrier.afterReading(() => this.#done(true));
  }

  /**
   * Ends the exchange with its only `onDone` (HX1).
   * @param finished is false if the sandbox may still be working on the call
   */
  #done(finished: boolean): void {
    if (this.#phase === 'over') return;
    this.#phase = 'over';
    this.#disarm();
    this.#handlers.onDone(finished);
  }

  /**
   * Checks every `headTimeoutMs` that the sandbox still reads its connection, and fails the call if not.
   * There is no other timeout: a call may be silent, and take as long as its caller wants.
   */
  #watch(carrier: Carrier): void {
    const { headTimeoutMs } = this.request;
    if (headTimeoutMs === 0) return;
    this.#timer = setTimeout(() => {
      // After a pause of this process, timers run before sockets are read.
      const hung = (): void => void setImmediate(() => this.#onHung(carrier, timer));
      const timer = setTimeout(hung, headTimeoutMs);
      this.#timer = timer;
      carrier.afterReading(() => {
        if (this.#timer !== timer) return;
        clearTimeout(timer);
        this.#watch(carrier);
      });
    }, headTimeoutMs);
  }

  #onHung(carrier: Carrier, timer: NodeJS.Timeout): void {
    if (this.#timer !== timer) return;
    this.fail('timeout', new Error('the sandbox is not responding'));
    carrier.breakOff();
  }

  #disarm(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}

/** Returns the gRPC status for a stream that the sandbox has reset with this HTTP/2 error code. */
const trailersOfReset = (code: number): Trailers =>
  statusTrailers(statusOfReset(code), 'the function reset the stream');
