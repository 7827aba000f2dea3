/**
 * The HTTP listener of a data plane, which implements ports/http-front.ts over plain sockets (ADR 26). It
 * accepts connections, with or without TLS, and gives each to caller-connection.ts (HTTP/1) or
 * h2-connection.ts (HTTP/2). A regular sweep over all connections enforces their timeouts. Workers also use
 * it, for calls between functions (call-relay.ts).
 *
 * Closing takes care to lose no request. Closing a listener resets the connections that the kernel has
 * accepted and the process has not. Closing an idle connection resets a request that has arrived and was not
 * read. And a caller that is about to use a connection cannot know that it is closed. Therefore:
 *
 *   HC1  Requests that had arrived when closing began are served.
 *   HC2  Once no new connection is accepted, each response is the last on its connection, and announces it,
 *        unless further requests are already open there.
 *   HC3  A recently used connection waits for its next request (like `keepalive_min_timeout` of nginx). Some
 *        callers use their connections in turn, so the others wait too while connections keep ending, for
 *        at most half of the grace period.
 *   HC4  When the grace period is over, all connections are closed.
 */
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type ServerOpts, type Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { createServer as createTlsServer, Server as TlsServer, TLSSocket, type TlsOptions } from 'node:tls';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { HttpFront, InboundRequest } from '../../ports/http-front.ts';
import { SERVER_OPTIONS, type Identity } from '../../tls/identity.ts';
import { Arrivals } from './arrivals.ts';
import { CallerConnection, type CallerOptions, type Callers } from './caller-connection.ts';
import { CoarseClock } from './coarse-clock.ts';
import { H2Connection } from './h2-connection.ts';
import { H2Windows } from '../common/h2-windows.ts';
import { PROBE_MS } from '../client/tls-dial.ts';
import { ProxiedConnection } from './proxied-connection.ts';
import type { PublicCertificates } from './public-tls.ts';
import { shareTickets, Shedding, type SharedSockets } from './shared-sockets.ts';
import { CALLER_CONTEXT, type Certificates } from './tls.ts';

export interface FrontOptions extends CallerOptions {
  /** The setting to name when the port is taken. */
  readonly portSetting: string;
  readonly maxConnections: number;
  /** The most concurrent requests on one HTTP/2 connection. Browsers use up to 100. */
  readonly streamsPerConnection: number;
  /** The certificates from files. Without these or one of the next two options, the listener has no TLS. */
  readonly certificates: Certificates | undefined;
  /**
   * The certificates for the port that serves public HTTPS, which include those that the cluster stores. They
   * are given instead of `certificates`.
   */
  readonly publicCertificates?: PublicCertificates | undefined;
  /**
   * This process's identity in the cluster. With it, the listener accepts TLS from other data planes only.
   */
  readonly identity?: Identity | undefined;
  /**
   * Selects the peers whose connections may begin with a PROXY header, in which a load balancer states the
   * caller's address.
   */
  readonly proxyProtocolFrom?: ((address: string) => boolean) | undefined;
  readonly onMalformedProxyHeader?: (fields: { readonly from: string }) => void;
  /**
   * Whether this data plane has lost its leader. When that happens, callers are asked once to reconnect, so
   * that their balancer can choose another host.
   */
  readonly isCutOff?: () => boolean;
  /** Is set if the listening socket is shared with other processes, and so outlives this one. */
  readonly shared?: SharedSockets | undefined;
  /** The time for which an idle connection waits for a last request while the listener closes (HC3). */
  readonly lastCallMs: number;
}

type Running = Pick<InboundRequest, 'abort'>;
/**
 * The part that all kinds of connection share: HTTP/1, HTTP/2, upgraded ones, and those that wait for their
 * PROXY header. `retire` asks the caller to reconnect, without failing a request.
 */
type Connection = Pick<CallerConnection, 'check' | 'closeIfIdle' | 'breakOff'> & {
  retire?(): void;
  readonly running?: Iterable<Running>;
};

export const FRONT_DEFAULTS: FrontOptions = {
  component: 'data-plane',
  portSetting: 'listen.port',
  headerTimeoutMs: limits.requestHeaderMs,
  idleTimeoutMs: 75_000,
  bodyIdleMs: 30_000,
  maxConnections: limits.callerConnections,
  streamsPerConnection: limits.streamsPerConnection,
  certificates: undefined,
  lastCallMs: 250,
};

const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: PROBE_MS };
const PROTOCOLS = ['h2', 'http/1.1'];
/**
 * The number of connections that may wait to be accepted, which happens one per turn of the event loop. The
 * system may allow fewer.
 */
const BACKLOG = 4_096;
/** The longest interval between two checks of the connections' timeouts. */
const SWEEP_MS = 500;
const CLOSING_SWEEP_MS = 25;
/**
 * The longest time for which a closing listener keeps accepting, one connection per turn of the event loop.
 * After it new callers are refused, even if they keep coming.
 */
const QUIET_LIMIT_MS = 1_000;
/**
 * The turns without a new connection after which a closing listener stops accepting. There are two, because
 * the first may be the rest of a turn that had already begun.
 */
const QUIET_TURNS = 2;

export class SocketFront implements HttpFront {
  readonly #options: FrontOptions;
  readonly #connections = new Map<Socket, Connection>();
  readonly #windows = new H2Windows();
  readonly #shedding = new Shedding();
  readonly #sweepMs: number;
  readonly #clock: CoarseClock;
  #listening: { readonly server: Server; readonly callers: Callers } | undefined = undefined;
  #sweeping: NodeJS.Timeout | undefined = undefined;
  #accepted = 0;
  /** The time at which a connection last ended. */
  #endedMs = 0;
  #closed: Promise<void> | undefined = undefined;
  /** The requests that were running at {@link markRunning}. `close` gives them no grace period. */
  #earlier: ReadonlySet<Running> = new Set();
  /** Whether the grace period is over. */
  #isOver = false;
  /**
   * The value of `isCutOff` at the last sweep. It is true at first, because a process starts without a
   * leader.
   */
  #wasCutOff = true;

  constructor(options: Partial<FrontOptions> = {}) {
    this.#options = { ...FRONT_DEFAULTS, ...options };
    const { headerTimeoutMs, idleTimeoutMs, bodyIdleMs } = this.#options;
    this.#sweepMs = Math.min(SWEEP_MS, Math.ceil(Math.min(headerTimeoutMs, idleTimeoutMs, bodyIdleMs) / 4));
    this.#clock = new CoarseClock(this.#sweepMs);
  }

  /** The number of open connections, which call-relay.ts compares with its limit. */
  get connections(): number {
    return this.#connections.size;
  }

  async listen(
    address: { host: string; port: number },
    handler: (request: InboundRequest) => void,
  ): Promise<{ port: number }> {
    const { maxConnections, portSetting, shared } = this.#options;
    const callers = this.#callersOf(handler);
    const server = this.#withProxyProtocol(this.#createServer((socket) => this.#accept(callers, socket)));
    server.on('connection', () => callers.arrivals.accepted());
    server.maxConnections = maxConnections;
    this.#listening = { server, callers };
    this.#sweep(this.#sweepMs, (connection) => connection.check());
    const place = { port: address.port, host: address.host, backlog: BACKLOG };
    server.on('error', () => undefined);
    try {
      await (shared?.listen(server, place) ?? once(server.listen(place), 'listening'));
    } catch (cause) {
      clearInterval(this.#sweeping);
      throw new BatonError('io', `cannot listen on ${address.host}:${address.port}`, {
        fields: { path: portSetting },
        hint:
          (cause as NodeJS.ErrnoException).code === 'EACCES'
            ? `give the process the capability CAP_NET_BIND_SERVICE, or set ${portSetting} to a port above 1023`
            : `set ${portSetting} to a free port, or to 0`,
        cause,
      });
    }
    return { port: (server.address() as AddressInfo).port };
  }

  /**
   * Serves a connection that another listener has accepted, as an alternative to {@link listen}. No timer
   * runs while there is no connection.
   */
  adopt(socket: Socket, handler: (request: InboundRequest) => void): void {
    if (this.#connections.size === 0) {
      this.#clock.tick();
      this.#sweep(this.#sweepMs, (connection) => connection.check());
    }
    this.#accept(this.#callersOf(handler), socket);
    socket.once('close', () => {
      if (this.#connections.size === 0) clearInterval(this.#sweeping);
    });
  }

  #callersOf(handler: (request: InboundRequest) => void): Callers {
    const { streamsPerConnection } = this.#options;
    const callers: Callers = {
      options: this.#options,
      clock: this.#clock,
      arrivals: new Arrivals(),
      windows: this.#windows,
      handler,
      onHttp2: (socket) =>
        void this.#connections.set(socket, new H2Connection(callers, socket, streamsPerConnection)),
      onTunnel: (socket, tunnel) => void this.#connections.set(socket, tunnel),
      hasSuccessor: this.#options.shared !== undefined,
      isShut: false,
    };
    return callers;
  }

  #createServer(onConnection: (socket: Socket) => void): Server {
    const { certificates, publicCertificates, identity, headerTimeoutMs, shared } = this.#options;
    if (identity !== undefined) {
      const onPeer = (socket: TLSSocket): void => {
        if (identity.refusalOf(socket, 'data-plane') === undefined) onConnection(socket);
        else socket.destroy();
      };
      return identity.serve(
        createTlsServer({ ...SOCKET_OPTIONS, ...SERVER_OPTIONS, ALPNProtocols: PROTOCOLS }, onPeer),
      );
    }
    const choice: TlsOptions | undefined =
      certificates === undefined
        ? publicCertificates?.serverOptions(PROTOCOLS)
        : {
            ALPNProtocols: PROTOCOLS,
            SNICallback: (name, answer) => answer(null, certificates.contextFor(name)),
          };
    if (choice === undefined) return createServer(SOCKET_OPTIONS, onConnection);
    const options: TlsOptions & ServerOpts = {
      ...SOCKET_OPTIONS,
      ...choice,
      ...CALLER_CONTEXT,
      handshakeTimeout: headerTimeoutMs,
    };
    const server = createTlsServer(options, onConnection);
    // Node leaves a connection open whose handshake has timed out.
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    certificates?.serve(server);
    if (shared !== undefined) shareTickets(server, shared, certificates);
    return server;
  }

  /**
   * Returns a server that reads the PROXY header of trusted peers, and then passes each connection to
   * `inner`. It takes a second server, because the header precedes the TLS handshake.
   */
  #withProxyProtocol(inner: Server): Server {
    const { proxyProtocolFrom, headerTimeoutMs } = this.#options;
    if (proxyProtocolFrom === undefined) return inner;
    return createServer(SOCKET_OPTIONS, (socket) => {
      if (!proxyProtocolFrom(socket.remoteAddress ?? '')) {
        inner.emit('connection', socket);
        return;
      }
      const onRead = (): void => {
        this.#connections.delete(socket);
        inner.emit('connection', socket);
        // TLS takes the buffered bytes itself.
        if (!(inner instanceof TlsServer)) socket.resume();
      };
      this.#accepted++;
      const onMalformed = (): void =>
        this.#options.onMalformedProxyHeader?.({ from: socket.remoteAddress ?? '' });
      this.#connections.set(socket, new ProxiedConnection(socket, headerTimeoutMs, onRead, onMalformed));
      socket.once('close', () => this.#connections.delete(socket));
    });
  }

  #accept(callers: Callers, socket: Socket): void {
    this.#accepted++;
    if (this.#isOver) return void socket.destroy();
    socket.once('close', () => {
      this.#connections.delete(socket);
      this.#endedMs = performance.now();
    });
    if (socket instanceof TLSSocket && socket.alpnProtocol === 'h2') callers.onHttp2(socket);
    else this.#connections.set(socket, new CallerConnection(callers, socket));
  }

  /**
   * Calls `judge` regularly for every connection. Timers run before sockets are read, so the call is
   * deferred: after a pause of this process, the bytes that have arrived must count.
   */
  #sweep(everyMs: number, judge: (connection: Connection) => void): void {
    clearInterval(this.#sweeping);
    const judgeAll = (): void => {
      this.#retireIfCutOff();
      // If other processes accept from the same socket, a busy process asks a few of its callers to
      // reconnect.
      if (this.#options.shared?.hasSiblings() === true) this.#shedding.sweep(this.#connections.values());
      for (const connection of this.#connections.values()) judge(connection);
    };
    this.#sweeping = setInterval(() => {
      this.#clock.tick();
      setImmediate(judgeAll);
    }, everyMs);
  }

  /**
   * Asks callers to reconnect when this data plane loses its leader. It does so only once, and not for as
   * long as there is no leader: this may be the last surviving host, whose callers need their keep-alive
   * connections.
   */
  #retireIfCutOff(): void {
    const isCutOff = this.#options.isCutOff?.() ?? false;
    if (isCutOff && !this.#wasCutOff)
      for (const connection of this.#connections.values()) connection.retire?.();
    this.#wasCutOff = isCutOff;
  }

  /** Marks the requests that are running now, and returns a test of whether all of them have ended. */
  markRunning(): () => boolean {
    this.#earlier = new Set(this.#running());
    return () => !this.#running().some((request) => this.#earlier.has(request));
  }

  #running(): Running[] {
    return [...this.#connections.values()].flatMap(({ running = [] }) => [...running]);
  }

  /**
   * Stops accepting, and resolves when all connections have ended. A second call may shorten the grace period
   * of the first.
   */
  async close(graceMs: number): Promise<void> {
    const limit = setTimeout(() => this.#breakOff(), Math.max(0, graceMs));
    await (this.#closed ??= this.#close(performance.now() + graceMs / 2));
    clearTimeout(limit);
  }

  /**
   * Closes the listener by the rules HC1 to HC3. Until `patientUntilMs`, idle connections stay open while
   * others keep ending.
   */
  async #close(patientUntilMs: number): Promise<void> {
    if (this.#listening === undefined) return;
    const { server, callers } = this.#listening;
    await this.#untilQuiet();
    this.#options.shared?.handOn();
    const closed = new Promise<void>((resolve) => server.close(() => resolve()));
    callers.isShut = true;
    // The requests that `markRunning` has marked are aborted only now that no connection is accepted.
    // Otherwise their callers would reconnect to this process.
    for (const request of this.#running()) if (this.#earlier.has(request)) request.abort();
    this.#endedMs = performance.now();
    const { lastCallMs } = this.#options;
    this.#sweep(Math.min(CLOSING_SWEEP_MS, this.#sweepMs), (connection) => {
      connection.check();
      const isPatient = performance.now() < Math.min(this.#endedMs + lastCallMs, patientUntilMs);
      connection.closeIfIdle(isPatient ? Infinity : lastCallMs);
    });
    await closed;
    clearInterval(this.#sweeping);
  }

  /**
   * Resolves after a whole turn of the event loop without a new connection (HC1), or after `QUIET_LIMIT_MS`.
   */
  async #untilQuiet(): Promise<void> {
    const limitMs = performance.now() + QUIET_LIMIT_MS;
    for (let quiet = 0; quiet < QUIET_TURNS && performance.now() < limitMs;) {
      const before = this.#accepted;
      await turn();
      quiet = this.#accepted === before ? quiet + 1 : 0;
    }
  }

  /** Closes all connections when the grace is over (HC4). */
  #breakOff(): void {
    this.#isOver = true;
    for (const connection of this.#connections.values()) connection.breakOff();
  }
}
