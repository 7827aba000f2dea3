/** One exchange of a request. It reports its events to the request's state machine, and decides nothing. */
import type { Verdict } from '../../core/dispatch/peer.ts';
import type { Failure, Sent } from '../../core/dispatch/retry-table.ts';
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { ConnectionCheck } from '../../core/model/condition.ts';
import type { Send } from '../../core/requests/ended-request.ts';
import type { ByteSource } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import type { Exchange, UpstreamFailure, UpstreamRequest } from '../../ports/upstream.ts';
import type { WatchedHandlers } from '../peers/watched-exchange.ts';
import { headersToSend } from './invocation-options.ts';
import type { OpenRequest } from './context.ts';
import type { Response } from './reply.ts';

type Route = Pick<UpstreamRequest, 'address' | 'headTimeoutMs' | 'lingerMs' | 'hidesLeaving'>;

export abstract class Attempt implements WatchedHandlers {
  readonly ticket: Ticket<OpenRequest>;
  readonly isSafe: boolean;
  protected readonly invocation: OpenRequest;
  protected exchange: Exchange | undefined = undefined;
  protected failure: UpstreamFailure | undefined = undefined;
  readonly #id: number;
  readonly #send: Send;
  #message: string | undefined = undefined;
  /** Until it is passed on or discarded. */
  #response: Response | undefined = undefined;

  constructor(id: number, ticket: Ticket<OpenRequest>, send: Send) {
    this.ticket = ticket;
    this.invocation = ticket.payload;
    this.isSafe = this.invocation.isSafe && this.invocation.body === undefined;
    this.#id = id;
    this.#send = send;
  }

  protected start(peer: ConnectionCheck | undefined, route: Route, added?: HeaderList): void {
    const { context, options, body, isBackground } = this.invocation;
    const { request, target, viaPeer, observed } = options;
    const sender = viaPeer || isBackground ? 'converted' : context.isTrustedProxy;
    const own = observed.traced(headersToSend(options, sender, this.#send.sentMs));
    const headers = added === undefined ? own : [...own, ...added];
    const { method, contentLength, upgrade, isGrpc } = request;
    const sent = { method, target, headers, body, contentLength, upgrade, isGrpc, ...route };
    this.exchange = context.peers.send(peer, sent, this);
  }

  /** Frees its slot, and returns its ticket to the queue. */
  abstract requeue(): void;

  cancel(): void {
    this.exchange?.cancel();
  }

  respond(): void {
    const response = this.#response;
    this.#response = undefined;
    if (response !== undefined) this.invocation.reply.respond(this.ticket, this.#send, response);
  }

  /** Its failure is the request's. Calls back when the caller may get the error. */
  explain(onMessage: (message?: string) => void): void {
    this.invocation.options.observed.decidedBy(this.#send, this.failure);
    onMessage(this.#message);
  }

  onInterim(status: number, headers: HeaderList): void {
    this.invocation.reply.inform(status, headers, this.#send.sandbox === undefined);
  }

  onVerdict(verdict: Verdict): void {
    this.invocation.step({ kind: 'verdict', id: this.#id, verdict, sent: this.#sent });
  }

  onResponse(status: number, headers: HeaderList, body: ByteSource, isError = false): void {
    this.#response = { status, headers, body };
    this.invocation.step({ kind: 'responded', id: this.#id, isError });
    if (this.#response !== undefined) body.cancel();
  }

  onFailure(failure: UpstreamFailure, { message }: Error): void {
    this.failure = failure;
    if (failure === 'unreachable') this.#message = `${message}; the function may have received the request`;
    if (failure === 'protocol') this.#message = `the sandbox sent an invalid HTTP response: ${message}`;
    if (failure === 'unsupported') this.#message = message;
    this.report(failure === 'unreachable' ? 'peer-lost' : failure, this.isUnsent ? 'nothing' : this.#sent);
  }

  onDone(_finished: boolean): void {
    this.invocation.step({ kind: 'closed', id: this.#id });
  }

  protected report(failure: Failure, sent: Sent): void {
    const atMs = this.invocation.context.clock.now();
    this.#send.failure ??= { why: this.failure ?? failure, atMs };
    const isLate = this.ticket.deadlineMs <= atMs;
    this.invocation.step({ kind: 'failed', id: this.#id, failure, sent, isLate });
  }

  protected get isUnsent(): boolean {
    return this.failure === 'refused' || this.failure === 'unsent' || this.failure === 'recalled';
  }

  get #sent(): Sent {
    return this.invocation.body?.started === true ? 'body' : 'headers';
  }
}
