/**
 * The client for gRPC calls, which need HTTP/2. upstream.ts passes it those requests, and serves all others
 * by HTTP/1.1. It has a pool of sessions (h2-pool.ts) for each address, and implements the same port as
 * upstream.ts.
 */
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { Exchange, Upstream, UpstreamHandlers, UpstreamRequest } from '../../ports/upstream.ts';
import { H2Windows } from '../common/h2-windows.ts';
import { H2Exchange } from './h2-exchange.ts';
import { H2Pool, type PoolOptions } from './h2-pool.ts';
import type { H2Session } from './h2-session.ts';

export class H2Upstream implements Upstream {
  readonly #options: PoolOptions;
  readonly #pools = new Map<SandboxAddress, H2Pool>();
  /** The open sessions, including those of pools that have been removed. */
  readonly #all = new Set<H2Session>();
  #isClosed = false;

  constructor(options: Omit<PoolOptions, 'windows'>) {
    this.#options = { ...options, windows: new H2Windows() };
  }

  get connections(): number {
    return this.#all.size;
  }

  send(request: UpstreamRequest, handlers: UpstreamHandlers): Exchange {
    const exchange = new H2Exchange(request, handlers, (waiting) => this.#enter(waiting));
    // The port promises that no handler is called from within `send`.
    queueMicrotask(() => this.#enter(exchange));
    return exchange;
  }

  /** Removes the pool of an address whose endpoint is gone. Its sessions close when they are idle. */
  forget(address: SandboxAddress): void {
    this.#pools.get(address)?.forget();
    // The address may soon be another sandbox's.
    this.#pools.delete(address);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    for (const session of this.#all) session.breakOff();
    // Otherwise the calls that wait would open new sessions.
    for (const pool of this.#pools.values()) pool.forget();
    return Promise.resolve();
  }

  /** Adds a call to the pool of its address, unless it has been cancelled meanwhile. */
  #enter(exchange: H2Exchange): void {
    if (!exchange.isWaiting) return;
    if (this.#isClosed) return exchange.fail('unsent', new Error('the client is closed'));
    const { address } = exchange.request;
    (this.#pools.get(address) ?? this.#createPool(address)).add(exchange);
  }

  #createPool(address: SandboxAddress): H2Pool {
    const pool = new H2Pool(address, this.#options, {
      onOpened: (session) => this.#all.add(session),
      onClosed: (session) => this.#all.delete(session),
      onEmpty: () => {
        if (this.#pools.get(address) === pool) this.#pools.delete(address);
      },
    });
    this.#pools.set(address, pool);
    return pool;
  }
}
