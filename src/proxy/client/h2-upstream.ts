/** The upstream client for gRPC: one HTTP/2 session for each address. */
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { Exchange, Upstream, UpstreamHandlers, UpstreamRequest } from '../../ports/upstream.ts';
import { H2Windows } from '../common/h2-windows.ts';
import { H2Exchange } from './h2-exchange.ts';
import { H2Session, type SessionOptions } from './h2-session.ts';

export class H2Upstream implements Upstream {
  readonly #options: SessionOptions;
  /** Those that take calls. */
  readonly #sessions = new Map<SandboxAddress, H2Session>();
  readonly #all = new Set<H2Session>();
  #isClosed = false;

  constructor(options: Omit<SessionOptions, 'windows'>) {
    this.#options = { ...options, windows: new H2Windows() };
  }

  get connections(): number {
    return this.#all.size;
  }

  send(request: UpstreamRequest, handlers: UpstreamHandlers): Exchange {
    const exchange = new H2Exchange(request, handlers, (waiting) => this.#enter(waiting));
    queueMicrotask(() => this.#enter(exchange));
    return exchange;
  }

  forget(address: SandboxAddress): void {
    this.#sessions.get(address)?.forget();
    // The address may soon be another sandbox's.
    this.#sessions.delete(address);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    for (const session of this.#all) session.breakOff();
    return Promise.resolve();
  }

  #enter(exchange: H2Exchange): void {
    if (!exchange.isWaiting) return;
    if (this.#isClosed) return exchange.fail('unsent', new Error('the client is closed'));
    const { address, headTimeoutMs } = exchange.request;
    let session = this.#sessions.get(address);
    if (session?.takesCalls !== true) {
      session = new H2Session(address, headTimeoutMs, this.#options, {
        onRetired: (retired) => {
          if (this.#sessions.get(address) === retired) this.#sessions.delete(address);
        },
        onClosed: (closed) => this.#all.delete(closed),
      });
      this.#sessions.set(address, session);
      this.#all.add(session);
    }
    session.add(exchange);
  }
}
