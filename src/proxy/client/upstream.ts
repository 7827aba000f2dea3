/**
 * The HTTP client with which a data plane sends requests to sandboxes and to other data planes. It implements
 * ports/upstream.ts over plain sockets (ADR 26). Workers also use it, to relay calls between functions
 * (call-relay.ts).
 *
 * Each address has its own pool of keep-alive connections (h1-connection.ts). gRPC calls go by HTTP/2 instead
 * (h2-upstream.ts). The client does not retry a failed exchange: it reports how it failed, and the role
 * decides. A request is lost if its server closes the connection at that moment, so each pool learns whether,
 * and for how long, its server leaves idle connections open.
 */
import { limits } from '../../lib/limits.ts';
import type { ConnectionCheck } from '../../core/model/messages/condition.ts';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type {
  Exchange,
  ProbeResult,
  Upstream,
  UpstreamHandlers,
  UpstreamRequest,
} from '../../ports/upstream.ts';
import { Entries } from './entries.ts';
import { hostNames } from '../../os/host-names.ts';
import { probe } from './probe.ts';
import { atTurnEnd } from '../common/turn-end.ts';
import { H1Connection, type ConnectionOptions } from './h1-connection.ts';
import { H2Upstream } from './h2-upstream.ts';

export interface UpstreamOptions extends ConnectionOptions {
  /** The most HTTP/1.1 connections to one address. Further exchanges wait for one of them. */
  readonly connectionsPerAddress: number;
  /** The most HTTP/2 connections to one address. Further gRPC calls wait once all of them are full. */
  readonly sessionsPerAddress: number;
  /**
   * Whether to ask the workers of this host to hand over sockets that are connected to their sandboxes. The
   * bytes then bypass the TLS connection to the worker (ADR 87).
   */
  readonly takesSockets: boolean;
}

export const UPSTREAM_DEFAULTS: UpstreamOptions = {
  names: hostNames,
  // A server with a full backlog drops the first packet of a connection. TCP repeats that packet after one
  // second and after three, and this timeout allows for both.
  connectTimeoutMs: 3_500,
  idleMs: 30_000,
  silentIdleMs: 1_000,
  connectionsPerAddress: limits.connectionsPerAddress,
  sessionsPerAddress: limits.sessionsPerAddress,
  takesSockets: false,
};

/**
 * The shortest wait for a sweep, which closes expired connections. Few connections expire in this time, and
 * requests wait while they are closed.
 */
const SWEEP_MS = 50;
/** A connection that is still open this long after its response was not closed because of that response. */
const STAYS_MS = 25;
/**
 * A request with `avoidsIdle` takes no idle connection, because the server may be closing it. The exception
 * is a connection that has been idle for at most this time, which is shorter than any idle timeout. Otherwise
 * frequent requests of that kind would use up the local ports.
 */
const JUST_USED_MS = 50;
/**
 * A connection that is opened within this time after its pool has reused another one is marked with
 * `followsReuse`. It is taken to stand in for a reused connection.
 */
const FOLLOWS_REUSE_MS = 2_000;

/**
 * An exchange (a request and its response) from `send` until its end. `connection` is undefined while it
 * waits for one.
 */
interface Waiting {
  readonly request: UpstreamRequest;
  readonly handlers: UpstreamHandlers;
  canceled: boolean;
  connection: H1Connection | undefined;
}

interface Pool {
  readonly address: SandboxAddress;
  /**
   * The idle connections. The most recently used one is last and is taken first, so that the others can
   * expire.
   */
  readonly idle: H1Connection[];
  readonly all: Set<H1Connection>;
  waiting: Waiting[];
  /**
   * Whether the server is known to keep connections open after its responses. Some servers close them without
   * notice, and a request that is written meanwhile is lost. So the first idle connection is watched for
   * `STAYS_MS`, and requests wait for that, unless its response has stated that it stays open.
   */
  keepsOpen: boolean;
  /** The time at which a request last got an idle connection. */
  reusedMs: number;
  /**
   * Half the shortest time, of at least `STAYS_MS`, after which the server has closed an idle connection. A
   * connection that has been idle for longer is not used.
   */
  provenIdleMs: number;
  /** Whether the endpoint is gone. No request is expected, so connections close as they become idle. */
  forgotten: boolean;
}

export class SocketUpstream implements Upstream {
  readonly #options: UpstreamOptions;
  readonly #pools = new Map<SandboxAddress, Pool>();
  /** The pools that have idle connections. */
  readonly #resting = new Set<Pool>();
  readonly #http2: H2Upstream;
  #sweeper: NodeJS.Timeout | undefined = undefined;
  #sweepAtMs = Number.POSITIVE_INFINITY;
  #closed = false;

  constructor(options: Partial<UpstreamOptions> = {}) {
    const given = { ...UPSTREAM_DEFAULTS, ...options };
    const { identity } = given;
    this.#options = { ...given, entries: identity && new Entries({ ...given, identity }) };
    this.#http2 = new H2Upstream(this.#options);
  }

  /** The number of open connections, for tests. */
  get connections(): number {
    let count = this.#http2.connections;
    for (const pool of this.#pools.values()) count += pool.all.size;
    return count;
  }

  send(request: UpstreamRequest, handlers: UpstreamHandlers): Exchange {
    if (request.isGrpc === true) return this.#http2.send(request, handlers);
    const waiting: Waiting = { request, handlers, canceled: false, connection: undefined };
    // Handlers never run within the call of `send`, even if the socket fails at once.
    atTurnEnd(() => this.#start(waiting));
    return {
      cancel: () => this.#cancel(waiting, 'cancel'),
      abandon: () => this.#cancel(waiting, 'abandon'),
      isUnsent: () => waiting.connection?.isUnsent() ?? true,
      breakOff: (error) => waiting.connection?.breakOff(error),
    };
  }

  probe(target: ConnectionCheck, onResult: (result: ProbeResult) => void): void {
    probe(target, this, this.#options, onResult);
  }

  reconnect({ address }: ConnectionCheck, lostMs: number): void {
    this.#options.entries?.reconnect(address, lostMs);
  }

  forget(address: SandboxAddress): void {
    this.#http2.forget(address);
    const pool = this.#pools.get(address);
    if (pool === undefined) return;
    pool.forgotten = true;
    for (const connection of [...pool.idle]) connection.destroy();
    this.#drop(pool);
  }

  close(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#sweeper);
    for (const pool of this.#pools.values()) {
      for (const connection of pool.all) connection.destroy();
    }
    const closed = this.#http2.close();
    this.#options.entries?.close();
    return closed;
  }

  /** Returns the pool of an address, which is created if necessary, and no longer counts as forgotten. */
  #pool(address: SandboxAddress): Pool {
    let pool = this.#pools.get(address);
    if (pool === undefined) {
      pool = {
        address,
        idle: [],
        all: new Set(),
        waiting: [],
        keepsOpen: false,
        reusedMs: Number.NEGATIVE_INFINITY,
        provenIdleMs: Number.POSITIVE_INFINITY,
        forgotten: false,
      };
      this.#pools.set(address, pool);
    }
    pool.forgotten = false;
    return pool;
  }

  /** Starts an exchange on an idle or a new connection, or queues it in its pool. */
  #start(waiting: Waiting): void {
    if (waiting.canceled) {
      waiting.handlers.onDone(true);
      return;
    }
    if (this.#closed) {
      waiting.handlers.onFailure('unsent', new Error('the client is closed'));
      waiting.handlers.onDone(true);
      return;
    }
    const pool = this.#pool(waiting.request.address);
    const idle = pool.keepsOpen ? takeIdle(pool) : undefined;
    if (idle !== undefined) {
      const isAvoided =
        waiting.request.avoidsIdle === true && performance.now() - idle.idleSinceMs > JUST_USED_MS;
      if (!isAvoided) {
        pool.reusedMs = performance.now();
        return this.#begin(waiting, idle);
      }
      idle.destroy();
    }
    // If an idle connection is still being watched (see `keepsOpen`), and no earlier request waits for it,
    // this request waits for it instead of opening another.
    const isWatched = idle === undefined && pool.idle.length > pool.waiting.length;
    if (isWatched || pool.all.size >= this.#options.connectionsPerAddress) {
      pool.waiting.push(waiting);
      return;
    }
    const connection = new H1Connection(waiting.request.address, this.#options, {
      onIdle: (idle) => this.#onIdle(pool, idle),
      onClosed: (closed) => this.#onClosed(pool, closed),
    });
    connection.followsReuse = performance.now() - pool.reusedMs < FOLLOWS_REUSE_MS;
    pool.all.add(connection);
    this.#begin(waiting, connection);
  }

  #begin(waiting: Waiting, connection: H1Connection): void {
    waiting.connection = connection;
    const { handlers } = waiting;
    connection.begin(waiting.request, {
      onInterim: (status, headers) => handlers.onInterim?.(status, headers),
      onSlowBody: () => handlers.onSlowBody?.(),
      onActivity: (mayBeOld) => handlers.onActivity?.(mayBeOld),
      onResponse: (status, headers, body) => handlers.onResponse(status, headers, body),
      onFailure: (failure, error) => {
        if (!waiting.canceled) handlers.onFailure(failure, error);
      },
      onDone: (finished, limitsItself) => {
        waiting.connection = undefined;
        handlers.onDone(finished, limitsItself);
      },
    });
  }

  #cancel(waiting: Waiting, how: 'cancel' | 'abandon'): void {
    waiting.canceled = true;
    if (waiting.connection !== undefined) return waiting.connection[how]();
    const pool = this.#pools.get(waiting.request.address);
    const at = pool?.waiting.indexOf(waiting) ?? -1;
    if (pool === undefined || at === -1) return;
    pool.waiting.splice(at, 1);
    queueMicrotask(() => waiting.handlers.onDone(true));
  }

  #onIdle(pool: Pool, connection: H1Connection): void {
    if ((pool.forgotten && pool.waiting.length === 0) || this.#closed) return connection.destroy();
    pool.idle.push(connection);
    this.#resting.add(pool);
    this.#sweepAfter(expiryMs(pool, connection));
    if (pool.keepsOpen || connection.saysItStays) this.#onStays(pool);
    else {
      const look = (): void => {
        if (connection.usable) this.#onStays(pool);
      };
      // After a pause of this process, timers run before sockets are read.
      setTimeout(() => setImmediate(look), STAYS_MS).unref();
    }
  }

  /** Notes that the server keeps connections open, and gives the idle ones to waiting requests. */
  #onStays(pool: Pool): void {
    pool.keepsOpen = true;
    for (let idle = pool.idle.length; idle > 0; idle--) {
      const next = pool.waiting.shift();
      if (next === undefined) return;
      this.#start(next);
    }
  }

  #onClosed(pool: Pool, connection: H1Connection): void {
    pool.all.delete(connection);
    const at = pool.idle.indexOf(connection);
    if (at !== -1) pool.idle.splice(at, 1);
    if (pool.idle.length === 0) this.#resting.delete(pool);
    const { closedWhile } = connection;
    const idledMs = performance.now() - connection.idleSinceMs;
    const isBecauseOfAnswer = closedWhile === 'idle' && idledMs < STAYS_MS;
    if (isBecauseOfAnswer) pool.keepsOpen = false;
    else if (closedWhile === 'idle') {
      pool.provenIdleMs = Math.min(pool.provenIdleMs, idledMs / 2);
      if (pool.idle[0] !== undefined) this.#sweepAfter(expiryMs(pool, pool.idle[0]));
    }
    // The other idle connections are closed too, because the server may be dying. A dying process closes its
    // descriptors one by one, which takes a while on a busy machine. The next request on an idle connection
    // would be lost as well; on a new connection it is refused, and can be sent elsewhere.
    if (closedWhile === 'busy' || isBecauseOfAnswer) for (const idle of [...pool.idle]) idle.destroy();
    const next = pool.waiting.shift();
    if (next !== undefined) this.#start(next);
    else this.#drop(pool);
  }

  /** Removes the pool if it is forgotten, and has neither connections nor waiting requests. */
  #drop(pool: Pool): void {
    const isUnused = pool.forgotten && pool.all.size === 0 && pool.waiting.length === 0;
    if (isUnused && this.#pools.get(pool.address) === pool) this.#pools.delete(pool.address);
  }

  /** Makes sure that a sweep runs within SWEEP_MS after this time. */
  #sweepAfter(atMs: number): void {
    if (this.#sweepAtMs <= atMs + SWEEP_MS) return;
    const now = performance.now();
    const waitMs = Math.max(SWEEP_MS, Math.ceil(atMs - now));
    if (this.#sweepAtMs <= now + waitMs) return;
    this.#sweepAtMs = now + waitMs;
    clearTimeout(this.#sweeper);
    this.#sweeper = setTimeout(() => this.#sweep(), waitMs).unref();
  }

  /** Closes the expired connections, and sleeps until the next one expires. */
  #sweep(): void {
    const now = performance.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const pool of this.#resting) {
      for (const connection of [...pool.idle]) {
        const atMs = expiryMs(pool, connection);
        if (atMs <= now) connection.destroy();
        else nextMs = Math.min(nextMs, atMs);
      }
      if (pool.idle.length === 0) this.#resting.delete(pool);
    }
    this.#sweepAtMs = Number.POSITIVE_INFINITY;
    this.#sweepAfter(nextMs);
  }
}

/** Returns the time from which an idle connection must not be used, because the sandbox may be closing it. */
function expiryMs({ provenIdleMs }: Pool, { idleSinceMs, idleMs }: H1Connection): number {
  return idleSinceMs + Math.min(idleMs, provenIdleMs);
}

/**
 * Takes the most recently used idle connection that is still usable, and closes the unusable ones on the way.
 */
function takeIdle(pool: Pool): H1Connection | undefined {
  const now = performance.now();
  for (let idle = pool.idle.pop(); idle !== undefined; idle = pool.idle.pop()) {
    if (idle.usable && now < expiryMs(pool, idle)) return idle;
    idle.destroy();
  }
  return undefined;
}
