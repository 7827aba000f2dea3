/**
 * The HTTP/2 sessions with one address, and the gRPC calls that wait for a stream. h2-upstream.ts has one
 * pool for each address. A server's limit of concurrent streams is meant for one client, so the pool opens
 * another session when all are full.
 *
 * Calls go to the oldest session with room, which lets the others become idle and close. A session has room
 * only after the server's SETTINGS, so sessions open one at a time, and a burst opens no more than it needs.
 */
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { H2Exchange } from './h2-exchange.ts';
import { H2Session, type SessionFailure, type SessionOptions } from './h2-session.ts';

/** The wait before another attempt, after the server has rejected an additional session. */
const RETRY_MS = 1_000;

export interface PoolOptions extends SessionOptions {
  /** The most sessions that a pool uses at a time. When all are full, further calls wait for a stream. */
  readonly sessionsPerAddress: number;
}

export interface PoolEvents {
  onOpened(session: H2Session): void;
  onClosed(session: H2Session): void;
  /** The pool has no session left, and no call waits in it. */
  onEmpty(): void;
}

export class H2Pool {
  readonly #address: SandboxAddress;
  readonly #options: PoolOptions;
  readonly #events: PoolEvents;
  /**
   * The sessions that are not retired, oldest first. A retired session finishes its calls, and takes no new
   * ones.
   */
  #sessions: H2Session[] = [];
  readonly #waiting = new Set<H2Exchange>();
  #retry: NodeJS.Timeout | undefined = undefined;
  #isForgotten = false;

  constructor(address: SandboxAddress, options: PoolOptions, events: PoolEvents) {
    this.#address = address;
    this.#options = options;
    this.#events = events;
  }

  add(exchange: H2Exchange): void {
    exchange.waitIn(this.#waiting);
    this.#dispatch();
  }

  /**
   * Stops opening sessions, because the address may soon be another sandbox's. The existing sessions close
   * when they are idle.
   */
  forget(): void {
    this.#isForgotten = true;
    for (const session of this.#sessions) session.forget();
  }

  #dispatch(): void {
    for (const exchange of this.#waiting) {
      const session = this.#sessions.find(({ hasRoom }) => hasRoom);
      if (session === undefined) return this.#grow(exchange.request.headTimeoutMs);
      this.#waiting.delete(exchange);
      session.begin(exchange);
    }
  }

  /**
   * Opens another session, if that is allowed and could help.
   * @param greetingMs how long the server may take to send its first SETTINGS
   */
  #grow(greetingMs: number): void {
    const live = this.#sessions.filter(({ takesCalls }) => takesCalls);
    if (this.#isForgotten || live.length >= this.#options.sessionsPerAddress) return;
    // The newest session is still opening, or the server allows no streams for now. Another would not help.
    if (live.at(-1)?.maxStreams === 0) return;
    if (live.length > 0 && this.#retry !== undefined) return;
    const session = new H2Session(this.#address, greetingMs, this.#options, {
      onRoom: () => this.#dispatch(),
      onRetired: (failure) => this.#onRetired(session, failure),
      onClosed: () => this.#events.onClosed(session),
    });
    this.#sessions.push(session);
    this.#events.onOpened(session);
  }

  /**
   * Removes a session that takes no more calls. If no other takes calls either, the waiting calls are queued
   * anew, or fail if the session could not be opened.
   */
  #onRetired(session: H2Session, failure: SessionFailure | undefined): void {
    this.#sessions = this.#sessions.filter((other) => other !== session);
    if (this.#sessions.some(({ takesCalls }) => takesCalls)) {
      // Another session still takes calls, so the calls keep waiting. If the retired session never carried a
      // call, the server may be limiting its connections, and the next attempt is delayed.
      if (!session.wasUsed && this.#waiting.size > 0) this.#retryLater();
      return this.#dispatch();
    }
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    if (this.#sessions.length === 0) this.#events.onEmpty();
    for (const exchange of waiting) {
      if (failure === undefined) exchange.again();
      else exchange.fail(failure.kind, failure.error);
    }
  }

  #retryLater(): void {
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined;
      this.#dispatch();
    }, RETRY_MS).unref();
  }
}
