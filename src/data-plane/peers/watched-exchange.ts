/**
 * An exchange that follows the verdict on its peer.
 *
 *   WE1  a request that is not safe to repeat is sent only to a peer that has just responded, if need be to a probe;
 *   WE2  a suspicion ends only requests of which nothing was sent. The others end when the peer is lost or has restarted.
 */
import type { Peer, Verdict } from '../../core/dispatch/peer.ts';
import type { ByteSource } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import type { Clock } from '../../ports/system.ts';
import type {
  Exchange,
  Upstream,
  UpstreamFailure,
  UpstreamHandlers,
  UpstreamRequest,
} from '../../ports/upstream.ts';

export interface WatchedHandlers extends UpstreamHandlers {
  /** The request changes nothing, and can be sent again. */
  readonly isSafe: boolean;
  /** Called while the request is sent and has no response. */
  onVerdict(verdict: Verdict): void;
}

export interface Watcher {
  readonly clock: Clock;
  readonly upstream: Upstream;
  heard(peer: Peer, sentMs?: number): void;
  ended(peer: Peer, exchange: WatchedExchange): void;
}

export class WatchedExchange implements Exchange, UpstreamHandlers {
  readonly #watcher: Watcher;
  readonly #peer: Peer;
  readonly #request: UpstreamRequest;
  readonly #handlers: WatchedHandlers;
  /** Undefined: WE1 holds it back. */
  #exchange: Exchange | undefined = undefined;
  #awaitsResponse = true;
  #isDone = false;
  #sentMs = Number.POSITIVE_INFINITY;
  #hasSlowCaller = false;

  constructor(watcher: Watcher, peer: Peer, request: UpstreamRequest, handlers: WatchedHandlers) {
    this.#watcher = watcher;
    this.#peer = peer;
    this.#request = request;
    this.#handlers = handlers;
  }

  start(): void {
    this.#sentMs = this.#watcher.clock.now();
    this.#exchange = this.#watcher.upstream.send(this.#request, this);
  }

  onVerdict(): void {
    if (!this.#awaitsResponse) return;
    const { verdict } = this.#peer;
    if (verdict !== 'sound' && (this.#exchange === undefined || this.#exchange.isUnsent?.() === true))
      this.#recall();
    else if (this.#exchange === undefined) this.start();
    else this.#handlers.onVerdict(verdict);
  }

  /** A slow caller may still be reading a complete response from the socket's buffer. */
  waitsSince(atMs: number): boolean {
    return this.#sentMs < atMs && !this.#hasSlowCaller && this.#exchange?.isUnsent?.() !== true;
  }

  onLost(why: string): void {
    this.#exchange?.breakOff?.(this.#error(why));
  }

  cancel(): void {
    this.#awaitsResponse = false;
    if (this.#exchange === undefined) this.#watcher.clock.soon(() => this.onDone(true));
    else this.#exchange.cancel();
  }

  get abandon(): (() => void) | undefined {
    const exchange = this.#exchange;
    if (exchange?.abandon === undefined) return undefined;
    return () => {
      this.#awaitsResponse = false;
      exchange.abandon?.();
    };
  }

  onInterim(status: number, headers: HeaderList): void {
    this.#handlers.onInterim?.(status, headers);
  }

  onSlowBody(): void {
    this.#handlers.onSlowBody?.();
  }

  onActivity(mayBeOld = false): void {
    this.#hasSlowCaller = mayBeOld;
    if (!mayBeOld) this.#watcher.heard(this.#peer);
    this.#handlers.onActivity?.();
  }

  onResponse(status: number, headers: HeaderList, body: ByteSource): void {
    this.#awaitsResponse = false;
    this.#watcher.heard(this.#peer, this.#sentMs);
    this.#handlers.onResponse(status, headers, body);
  }

  onFailure(failure: UpstreamFailure, error: Error): void {
    this.#awaitsResponse = false;
    // The function is not to blame.
    if (failure === 'timeout' && this.#peer.verdict === 'unreachable')
      this.#handlers.onFailure('unreachable', this.#error('is unreachable'));
    else this.#handlers.onFailure(failure, error);
  }

  onDone(finished: boolean, limitsItself?: boolean): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#watcher.ended(this.#peer, this);
    this.#handlers.onDone(finished, limitsItself);
  }

  #recall(): void {
    this.#exchange?.cancel();
    this.onFailure('recalled', this.#error('is suspect'));
    this.onDone(true);
  }

  #error(state: string): Error {
    const { kind, id } = this.#peer.target;
    return new Error(`the host of ${kind === 'worker' ? 'worker' : 'data plane'} ${id} ${state}`);
  }
}
