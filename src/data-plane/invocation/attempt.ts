/**
 * One exchange of a request. It follows the verdict on its peer, and reports its events to the request's state machine.
 *
 *   WE1  a request that is not safe to repeat is sent only to a peer that has just responded, if need be to a probe;
 *   WE2  a suspicion ends only requests of which nothing was sent. The others end when the peer is lost or has restarted.
 */
import type { Peer } from '../../core/dispatch/peer.ts';
import type { Failure, Sent } from '../../core/dispatch/retry-table.ts';
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { ConnectionCheck } from '../../core/model/condition.ts';
import type { Send } from '../../core/requests/ended-request.ts';
import type { ByteSource } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import type { Exchange, UpstreamFailure, UpstreamHandlers, UpstreamRequest } from '../../ports/upstream.ts';
import { applyPresentAccess } from '../access/protected-routes.ts';
import type { Watched } from '../peers/peer-watch.ts';
import { headersToSend } from './invocation-options.ts';
import type { OpenRequest } from './context.ts';
import type { Response } from './reply.ts';

type Route = Pick<UpstreamRequest, 'address' | 'headTimeoutMs' | 'lingerMs' | 'hidesLeaving' | 'avoidsIdle'>;

const errorOf = ({ target: { kind, id } }: Peer, state: string): Error =>
  new Error(`the host of ${kind === 'worker' ? 'worker' : 'data plane'} ${id} ${state}`);

export abstract class Attempt implements UpstreamHandlers, Watched {
  readonly ticket: Ticket<OpenRequest>;
  protected readonly invocation: OpenRequest;
  /** Undefined: WE1 holds it back. */
  protected exchange: Exchange | undefined = undefined;
  protected failure: UpstreamFailure | undefined = undefined;
  protected awaitsResponse = true;
  readonly #id: number;
  readonly #send: Send;
  #request: UpstreamRequest | undefined = undefined;
  /** Undefined: it cannot be probed. */
  #peer: Peer | undefined = undefined;
  #transmittedMs = Number.POSITIVE_INFINITY;
  #hasSlowCaller = false;
  #isDone = false;
  #message: string | undefined = undefined;
  /** Until it is passed on or discarded. */
  #response: Response | undefined = undefined;

  constructor(id: number, ticket: Ticket<OpenRequest>, send: Send) {
    this.ticket = ticket;
    this.invocation = ticket.payload;
    this.#id = id;
    this.#send = send;
  }

  protected start(peer: ConnectionCheck | undefined, route: Route, added?: HeaderList): void {
    const { context, options, body, isBackground } = this.invocation;
    const { request, target, viaPeer, observed } = options;
    const sender = viaPeer || isBackground ? 'converted' : context.isTrustedProxy;
    const own = observed.traced(headersToSend(options, sender, this.#send.sentMs));
    applyPresentAccess(own, options.revision);
    const headers = added === undefined ? own : [...own, ...added];
    const { method, contentLength, upgrade, isGrpc } = request;
    this.#request = { method, target, headers, body, contentLength, upgrade, isGrpc, ...route };
    this.#peer = context.peers.add(peer, this, this.invocation.method === 'safe' && body === undefined);
  }

  transmit(): void {
    const { clock, peers } = this.invocation.context;
    this.#transmittedMs = clock.now();
    this.exchange = this.#request && peers.upstream.send(this.#request, this);
  }

  /** Frees its slot, and returns its ticket to the queue. */
  requeue(): void {
    const { dispatcher, clock } = this.invocation.context;
    dispatcher.requeue(this.ticket, clock.now());
  }

  cancel(): void {
    this.awaitsResponse = false;
    if (this.exchange === undefined) this.invocation.context.clock.soon(() => this.onDone(true));
    else this.exchange.cancel();
  }

  /** Closes its connection at once. Unlike a cut of the response's body, this costs other requests nothing in advance. */
  breakOff(why: string): void {
    this.exchange?.breakOff?.(new Error(why));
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

  onVerdict(peer: Peer): void {
    if (!this.awaitsResponse) return;
    const { verdict } = peer;
    if (verdict !== 'sound' && (this.exchange === undefined || this.exchange.isUnsent?.() === true)) {
      this.exchange?.cancel();
      this.onFailure('recalled', errorOf(peer, 'is suspect'));
      this.onDone(true);
    } else if (this.exchange === undefined) this.transmit();
    else this.invocation.step({ kind: 'verdict', id: this.#id, verdict, sent: this.#sent });
  }

  /** A slow caller may still be reading a complete response from the socket's buffer. */
  waitsSince(atMs: number): boolean {
    return this.#transmittedMs < atMs && !this.#hasSlowCaller && this.exchange?.isUnsent?.() !== true;
  }

  onLost(peer: Peer, why: string): void {
    this.exchange?.breakOff?.(errorOf(peer, why));
  }

  onActivity(mayBeOld = false): void {
    this.#hasSlowCaller = mayBeOld;
    if (!mayBeOld && this.#peer !== undefined) this.invocation.context.peers.heard(this.#peer);
  }

  onResponse(status: number, headers: HeaderList, body: ByteSource): void {
    this.awaitsResponse = false;
    if (this.#peer !== undefined) this.invocation.context.peers.heard(this.#peer, this.#transmittedMs);
    this.responded({ status, headers, body });
  }

  onFailure(failure: UpstreamFailure, error: Error): void {
    this.awaitsResponse = false;
    // The function is not to blame.
    if (failure === 'timeout' && this.#peer?.verdict === 'unreachable')
      this.failed('unreachable', errorOf(this.#peer, 'is unreachable'));
    else this.failed(failure, error);
  }

  onDone(finished: boolean, limitsItself?: boolean): void {
    if (this.#isDone) return;
    this.#isDone = true;
    if (this.#peer !== undefined) this.invocation.context.peers.remove(this.#peer, this);
    this.closed(finished, limitsItself);
  }

  protected responded(response: Response, isError = false): void {
    this.#response = response;
    this.invocation.step({ kind: 'responded', id: this.#id, isError });
    if (this.#response !== undefined) response.body.cancel();
  }

  protected failed(failure: UpstreamFailure, { message }: Error): void {
    this.failure = failure;
    if (failure === 'unreachable') this.#message = `${message}; the function may have received the request`;
    if (failure === 'protocol') this.#message = `the sandbox sent an invalid HTTP response: ${message}`;
    if (failure === 'unsupported') this.#message = message;
    this.report(failure === 'unreachable' ? 'peer-lost' : failure, this.isUnsent ? 'nothing' : this.#sent);
  }

  protected closed(_finished: boolean, _limitsItself?: boolean): void {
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
