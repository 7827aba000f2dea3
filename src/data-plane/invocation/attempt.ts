/**
 * One attempt to deliver a request: a single exchange with a sandbox (sandbox-attempt.ts), or with the data
 * plane that owns the revision (owner-attempt.ts). This is their base class. invocation.ts creates attempts,
 * and each reports its events to the request's state machine, which decides about retries.
 *
 * The attempt's peer is the sandbox's worker, or the owner. peer-watch.ts probes it, and passes on the
 * verdict: sound, suspect or unreachable.
 *
 *   WE1  A request that is not safe to repeat is sent only to a peer that has just responded, if need be to a
 *        probe. If the peer cannot be probed, the request is sent without that.
 *   WE2  A suspicion ends only requests of which nothing was sent. The others end when the peer is lost or
 *        has restarted.
 */
import type { Peer } from '../../core/dispatch/peer.ts';
import type { Failure, Sent } from '../../core/dispatch/retry-table.ts';
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { ConnectionCheck } from '../../core/model/messages/condition.ts';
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
  /** The exchange, which is undefined while the request waits for a probe (WE1). */
  protected exchange: Exchange | undefined = undefined;
  protected failure: UpstreamFailure | undefined = undefined;
  protected awaitsResponse = true;
  readonly #id: number;
  readonly #send: Send;
  #request: UpstreamRequest | undefined = undefined;
  /** The peer, or undefined if it cannot be probed. */
  #peer: Peer | undefined = undefined;
  #transmittedMs = Number.POSITIVE_INFINITY;
  #hasSlowCaller = false;
  #isDone = false;
  #message: string | undefined = undefined;
  /** The response, until it is passed on or discarded. */
  #response: Response | undefined = undefined;

  constructor(id: number, ticket: Ticket<OpenRequest>, send: Send) {
    this.ticket = ticket;
    this.invocation = ticket.payload;
    this.#id = id;
    this.#send = send;
  }

  /** Builds the request, and gives it to peer-watch.ts, which calls `transmit` when it may be sent. */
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

  /**
   * Frees the attempt's slot (its place among a sandbox's requests in flight), and returns its ticket (the
   * request's place in the dispatcher) to the queue.
   */
  requeue(): void {
    const { dispatcher, clock } = this.invocation.context;
    dispatcher.requeue(this.ticket, clock.now());
  }

  cancel(): void {
    this.awaitsResponse = false;
    if (this.exchange === undefined) this.invocation.context.clock.soon(() => this.onDone(true));
    else this.exchange.cancel();
  }

  /**
   * Closes the attempt's connection at once, so that the exchange ends with an error.
   *
   * The alternative is to wrap the response's body so that it can be cut later. That has a cost for requests
   * that are never cut, and this method has none.
   */
  breakOff(why: string): void {
    this.exchange?.breakOff?.(new Error(why));
  }

  /** Passes the response that has arrived on to the caller. */
  respond(): void {
    const response = this.#response;
    this.#response = undefined;
    if (response !== undefined) this.invocation.reply.respond(this.ticket, this.#send, response);
  }

  /**
   * Makes this attempt's failure that of the request. It calls `onMessage`, with an error message if it has
   * one, when the caller may get the error.
   */
  explain(onMessage: (message?: string) => void): void {
    this.invocation.options.observed.decidedBy(this.#send, this.failure);
    onMessage(this.#message);
  }

  onInterim(status: number, headers: HeaderList): void {
    this.invocation.reply.inform(status, headers, this.#send.sandbox === undefined);
  }

  /**
   * Handles a verdict on the peer. A request of which nothing was sent is recalled from a peer that is not
   * sound (WE2), and a request that has waited for a probe is sent to one that is (WE1).
   */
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

  /**
   * Whether the request was sent before `atMs` and still depends on the peer. A request with a slow caller
   * does not count, because its complete response may already be in the socket's buffer.
   */
  waitsSince(atMs: number): boolean {
    return this.#transmittedMs < atMs && !this.#hasSlowCaller && this.exchange?.isUnsent?.() !== true;
  }

  onLost(peer: Peer, why: string): void {
    this.exchange?.breakOff?.(errorOf(peer, why));
  }

  /**
   * Notes that bytes have arrived from the peer. With `mayBeOld`, they may have waited in a buffer for a slow
   * caller, and so do not show that the peer is alive.
   */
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
    // The function is not to blame for a timeout while its host is unreachable.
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
    // The state machine has not taken this response, for example because another attempt has won.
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

  /** How much of the request the peer may have received. */
  get #sent(): Sent {
    return this.invocation.body?.started === true ? 'body' : 'headers';
  }
}
