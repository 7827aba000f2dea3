/**
 * The data plane's listener and its way to sandboxes, without a socket: requests are calls, sandboxes are
 * looked up.
 */
import type { ConnectionCheck } from '../../src/core/model/messages/condition.ts';
import { sourceOf as sourceOfBytes } from '../../src/data-plane/http/byte-source.ts';
import type { ByteSink, ByteSource } from '../../src/ports/byte-stream.ts';
import type { HeaderList, HttpFront, InboundRequest } from '../../src/ports/http-front.ts';
import type { Clock } from '../../src/ports/system.ts';
import type {
  Exchange,
  ProbeResult,
  Upstream,
  UpstreamFailure,
  UpstreamHandlers,
  UpstreamRequest,
} from '../../src/ports/upstream.ts';
import type { Prng } from '../../src/lib/prng.ts';
import type { BodyPipe } from '../../src/proxy/common/body-pipe.ts';
import type { SimProcess } from './process.ts';
import { streamedBody } from './sim-stream.ts';

export interface SimAnswer {
  readonly status: number;
  readonly reason: string;
  /** Of the sandbox that answered; empty when the platform did. */
  readonly body: string;
}

export class SimFront implements HttpFront {
  readonly #enter: (run: () => void) => void;
  #handler: ((request: InboundRequest) => void) | undefined;

  /** @param enter what is sent to a stopped process waits in its socket */
  constructor(enter: (run: () => void) => void = (run) => run()) {
    this.#enter = enter;
  }

  listen(
    _address: { host: string; port: number },
    handler: (request: InboundRequest) => void,
  ): Promise<{ port: number }> {
    this.#handler = handler;
    return Promise.resolve({ port: 80 });
  }

  get isListening(): boolean {
    return this.#handler !== undefined;
  }

  close(): Promise<void> {
    this.#handler = undefined;
    return Promise.resolve();
  }

  /**
   * One request, by default a GET; `answer` is called once, or never if the data plane dies.
   *
   * @returns false: nobody listens
   */
  send(
    target: string,
    headers: HeaderList,
    answer: (answer: SimAnswer) => void,
    more: Pick<SimRequest, 'method' | 'body'> = {},
  ): boolean {
    const leave = this.receive(
      { target, headers, remoteAddress: 'client', ...more },
      (status, responseHeaders, body) => {
        const reason = reasonIn(responseHeaders);
        if (body === undefined || body instanceof Uint8Array) {
          const text = body === undefined || status !== 200 ? '' : new TextDecoder().decode(body);
          answer({ status, reason, body: text });
          return;
        }
        let text = '';
        body.start({
          write: (chunk) => {
            text += new TextDecoder().decode(chunk);
            return true;
          },
          end: () => answer({ status, reason, body: text }),
          fail: () => answer({ status: 0, reason: 'broken', body: text }),
        } satisfies ByteSink);
      },
    );
    return leave !== undefined;
  }

  /** @returns what the sender calls when it leaves; undefined: nobody listens */
  receive(request: SimRequest, respond: InboundRequest['respond']): (() => void) | undefined {
    let leave = (): void => undefined;
    const handler = this.#handler;
    if (handler === undefined) return undefined;
    const inbound: InboundRequest = {
      method: 'GET',
      host: '',
      body: undefined,
      contentLength: undefined,
      isEncrypted: false,
      ...request,
      onGone: (handler) => (leave = () => handler('left')),
      respond,
      abort: () => respond(0, [['x-baton-error', 'aborted']], undefined),
    };
    this.#enter(() => handler(inbound));
    return () => leave();
  }
}

type SimRequest = Pick<InboundRequest, 'target' | 'headers' | 'remoteAddress'> &
  Partial<Pick<InboundRequest, 'host' | 'method' | 'isGrpc' | 'body' | 'contentLength' | 'upgrade'>>;

const reasonIn = (headers: HeaderList): string =>
  headers.find(([name]) => name === 'x-baton-error')?.[1] ?? '';

/** One response of a sandbox, where it differs from the usual 200. */
export interface Scripted {
  readonly status?: number;
  readonly takesMs?: number;
  /**
   * Then it computes on its worker's cores, after the sandbox's earlier requests, even if its caller has
   * left. It may time out.
   */
  readonly cpuMs?: number;
  readonly headers?: HeaderList;
  /** The body never ends. */
  readonly isEndless?: boolean;
  /** The body takes this long, and keeps its slot meanwhile (sim-stream.ts). */
  readonly streamsMs?: number;
  /** The request times out if `takesMs` is too long, and the sandbox works on. */
  readonly mayTimeOut?: boolean;
  /**
   * The server does not notice that the request was cancelled before `takesMs` is over, as with a blocked
   * event loop.
   */
  readonly isBlocked?: boolean;
  /** A call that the sandbox makes after `takesMs`. It then responds with that status. */
  readonly call?: () => Promise<number>;
  /** Evaluated when the sandbox responds. */
  readonly body?: () => string;
}

/** A sandbox that listens. */
export interface Served {
  readonly body: string;
  readonly takesMs: number;
  /** A request is there, and has been answered or given up. */
  arrive(request: UpstreamRequest): Scripted;
  leave(): void;
  readonly compute?: ((cpuMs: number) => Promise<void>) | undefined;
}

/** Who listens at an address. */
export type SimTarget =
  | { readonly kind: 'nobody' }
  /** What is sent there is lost on the way. */
  | { readonly kind: 'unreachable' }
  /** It responds only to probes. */
  | { readonly kind: 'worker'; readonly process: SimProcess }
  | { readonly kind: 'sandbox'; readonly served: Served }
  | { readonly kind: 'peer'; readonly front: SimFront; readonly process: SimProcess };

const CONNECT_TIMEOUT_MS = 1_000;
const RETRANSMIT_MS = 100;
const HOP_MS = 0.5;

/** Requests take their time, and fail in the way the sandbox does. */
export class SimUpstream implements Upstream {
  readonly #process: SimProcess;
  readonly #random: Prng;
  readonly #find: (address: string) => SimTarget;
  readonly #onRefused: (address: string) => void;

  constructor(
    process: SimProcess,
    random: Prng,
    find: (address: string) => SimTarget,
    onRefused: (address: string) => void,
  ) {
    this.#process = process;
    this.#random = random;
    this.#find = find;
    this.#onRefused = onRefused;
  }

  send(request: UpstreamRequest, handlers: UpstreamHandlers): Exchange {
    const { clock } = this.#process;
    const witnessed: UpstreamHandlers = {
      onActivity: () => handlers.onActivity?.(),
      onResponse: (status, headers, body) => handlers.onResponse(status, headers, body),
      onDone: (finished) => handlers.onDone(finished),
      onFailure: (how, error) => {
        if (how === 'refused') this.#onRefused(request.address);
        handlers.onFailure(how, error);
      },
    };
    const exchange = new SimExchange(clock, request, witnessed, this.#find);
    clock.after(0.1 + this.#random.float() * 0.2, () => exchange.connect());
    return exchange;
  }

  /** A process responds once it runs. Without one, the kernel's refusal is the response. */
  probe({ address }: ConnectionCheck, onResult: (result: ProbeResult) => void): void {
    const target = this.#find(address);
    const answer = (): void => void this.#process.clock.after(HOP_MS, () => onResult({ evidence: 'answer' }));
    if (target.kind === 'peer' || target.kind === 'worker') target.process.enter(answer);
    else if (target.kind !== 'unreachable') answer();
  }

  forget(): void {
    // There are no connections to close.
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

class SimExchange implements Exchange {
  readonly #clock: Clock;
  readonly #request: UpstreamRequest;
  readonly #handlers: UpstreamHandlers;
  readonly #find: (address: string) => SimTarget;
  #over = false;
  #isSent = false;
  #isCanceled = false;
  /** Undefined: the request has reached no sandbox. */
  #isBlocked: boolean | undefined = undefined;
  /** It was cancelled, and lasts until the sandbox reacts. */
  /** The body of a response that takes its time. */
  #streamed: BodyPipe | undefined = undefined;
  #isBrokenOff = false;
  #isAbandoned = false;
  /** A cancel waits for the end of the sandbox's work. */
  #lingers = false;
  #onCancel: () => void = () => undefined;

  constructor(
    clock: Clock,
    request: UpstreamRequest,
    handlers: UpstreamHandlers,
    find: (address: string) => SimTarget,
  ) {
    this.#clock = clock;
    this.#request = request;
    this.#handlers = handlers;
    this.#find = find;
  }

  get #target(): SimTarget {
    return this.#find(this.#request.address);
  }

  connect(): void {
    const target = this.#target;
    if (this.#over || this.#isCanceled) return;
    this.#isSent = target.kind !== 'unreachable';
    switch (target.kind) {
      case 'nobody':
      case 'worker':
        return this.#fail('refused');
      case 'unreachable':
        return void this.#clock.after(CONNECT_TIMEOUT_MS, () => this.#fail('refused'));
      case 'sandbox':
        return this.#ask(target.served);
      case 'peer':
        return this.#hop(target.front, target.process);
      default:
        return target satisfies never;
    }
  }

  #ask(served: Served): void {
    const deadlineMs = this.#clock.now() + this.#request.headTimeoutMs;
    const {
      status = 200,
      takesMs = served.takesMs,
      headers = [],
      isEndless,
      streamsMs,
      cpuMs,
      mayTimeOut = cpuMs !== undefined,
      isBlocked = cpuMs !== undefined,
      call,
      body,
    } = served.arrive(this.#request);
    this.#isBlocked = isBlocked;
    this.#lingers = cpuMs !== undefined && this.#request.lingerMs > 0;
    if (mayTimeOut)
      this.#clock.after(this.#request.headTimeoutMs, () => {
        if (!this.#isAbandoned) this.#fail('timeout', false);
      });
    const finish = (result: number): void => {
      if (streamsMs !== undefined) return this.#stream(served, headers, streamsMs);
      served.leave();
      this.#hear(deadlineMs, () =>
        this.#respond(result, headers, oneChunk(body?.() ?? served.body, isEndless)),
      );
    };
    this.#clock.after(takesMs, () => {
      if (cpuMs !== undefined && served.compute !== undefined)
        void served.compute(cpuMs).then(() => this.#clock.after(0, () => finish(status)));
      else if (call === undefined) finish(status);
      else void call().then((result) => this.#clock.after(0, () => finish(result)));
    });
  }

  #stream(served: Served, headers: HeaderList, lastsMs: number): void {
    const hasStopped = (): boolean => this.#isBrokenOff || this.#target.kind === 'nobody';
    const onOver = (): void => {
      served.leave();
      this.#finish(true);
    };
    const body = streamedBody({ clock: this.#clock, lastsMs, hasStopped, onOver });
    this.#streamed = body;
    if (this.#over || this.#isAbandoned) body.cancel();
    else this.#handlers.onResponse(200, headers, body);
  }

  /**
   * What comes back over a connection that may have been parted meanwhile: by the deadline, or not at all.
   */
  #hear(deadlineMs: number, run: () => void): void {
    if (this.#over) return;
    const { kind } = this.#target;
    // It may have died while it was at it.
    if (kind === 'nobody') return this.#fail('lost');
    if (kind !== 'unreachable') return run();
    if (this.#clock.now() >= deadlineMs) return this.#fail('timeout', false);
    this.#clock.after(RETRANSMIT_MS, () => this.#hear(deadlineMs, run));
  }

  #hop(front: SimFront, peer: SimProcess): void {
    const { method, target, headers, headTimeoutMs, body: sent } = this.#request;
    const deadlineMs = this.#clock.now() + headTimeoutMs;
    peer.onExit(() => void this.#clock.after(HOP_MS, () => this.#fail('lost')));
    if (!front.isListening) return this.#fail('refused');
    const request = {
      method,
      target,
      headers,
      remoteAddress: 'peer',
      body: sent && sourceOfBytes(readNow(sent)),
    };
    const leave = front.receive(request, (status, answered, body) => {
      this.#clock.after(HOP_MS, () =>
        this.#hear(deadlineMs, () => this.#respond(status, answered, sourceOf(body))),
      );
    });
    this.#onCancel = () => leave?.();
    this.#clock.after(headTimeoutMs, () => this.#fail('timeout'));
  }

  #respond(status: number, headers: HeaderList, body: ByteSource): void {
    if (this.#over) return;
    if (this.#isAbandoned) this.#handlers.onActivity?.();
    else this.#handlers.onResponse(status, headers, body);
    this.#finish(true);
  }

  #fail(how: UpstreamFailure, finished = true, error = new Error(how)): void {
    if (this.#over) return;
    if (!this.#isAbandoned) this.#handlers.onFailure(how, error);
    this.#finish(finished);
  }

  #finish(finished: boolean): void {
    if (this.#over) return;
    this.#over = true;
    this.#handlers.onDone(finished);
  }

  cancel(): void {
    if (this.#over) return;
    if (this.#lingers) return this.abandon();
    this.#isCanceled = true;
    this.#onCancel();
    const { lingerMs } = this.#request;
    if (lingerMs === 0 || this.#isBlocked === undefined) return this.#clock.soon(() => this.#finish(false));
    // Under a concurrency limit, the sandbox gets time to finish the request.
    this.#isAbandoned = true;
    this.#clock.after(lingerMs, () => this.#finish(false));
  }

  isUnsent(): boolean {
    return !this.#isSent;
  }

  breakOff(error: Error): void {
    if (this.#streamed === undefined) return this.#fail('unreachable', false, error);
    if (this.#over) return;
    this.#streamed.fail(error);
    this.#isBrokenOff = true;
    this.#finish(false);
  }

  abandon(): void {
    if (this.#isBlocked === undefined) return this.cancel();
    this.#isAbandoned = true;
    if (!this.#isBlocked) this.#clock.soon(() => this.#respond(0, [], oneChunk('')));
  }
}

/** Simulated callers have their whole body in memory. */
export function readNow(body: ByteSource): Buffer {
  const chunks: Uint8Array[] = [];
  body.start({ write: (chunk) => chunks.push(chunk) > 0, end: () => undefined, fail: () => undefined });
  return Buffer.concat(chunks);
}

function sourceOf(body: Uint8Array | ByteSource | undefined): ByteSource {
  return body === undefined || body instanceof Uint8Array ? oneChunk('') : body;
}

function oneChunk(text: string, isEndless = false): ByteSource {
  return {
    start: (sink) => {
      sink.write(new TextEncoder().encode(text));
      if (!isEndless) sink.end();
    },
    resume: () => undefined,
    cancel: () => undefined,
  };
}
