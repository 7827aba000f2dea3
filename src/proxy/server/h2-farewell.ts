/**
 * Chooses the moment at which a stopping HTTP/2 server sends GOAWAY, the frame that ends a connection, for
 * h2-connection.ts.
 *
 * A request that is on its way when the GOAWAY is sent is refused, and not every client repeats it. Node
 * cannot send the advance warning of RFC 9113, section 6.8. So this class postpones new requests. A client
 * that waits for their responses soon stops sending, and when it has sent no request for a round trip, the
 * GOAWAY is safe. The postponed requests are served after it.
 */
import type { ServerHttp2Session } from 'node:http2';

/** The longest wait, which matters for a client that keeps sending, and for long responses. */
const LIMIT_MS = 500;
/** The pause before each ping, in which the client can react to its last response. */
const PAUSE_MS = 50;

export class H2Farewell {
  readonly #session: ServerHttp2Session;
  readonly #limit = setTimeout(() => this.#end(), LIMIT_MS);
  /** The postponed requests. It is undefined once the GOAWAY has been sent. */
  #deferred: (() => void)[] | undefined = [];
  /** Whether no request has run or arrived since the current round of `#probe` began. */
  #isQuiet = false;
  readonly #running: ReadonlySet<unknown>;

  /** @param running the requests that are being served, each of whose responses may cause another request */
  constructor(session: ServerHttp2Session, running: ReadonlySet<unknown>) {
    this.#running = running;
    this.#session = session;
    this.#probe();
  }

  /** Postpones a new request. `serve` is called after the GOAWAY. */
  onRequest(serve: () => void): void {
    this.#isQuiet = false;
    if (this.#deferred === undefined) serve();
    else this.#deferred.push(serve);
  }

  /**
   * Pings the client, and ends the wait if no request was running or arrived before the reply. Otherwise it
   * repeats.
   */
  #probe(): void {
    this.#isQuiet = this.#running.size === 0;
    const judge = (): void => (this.#isQuiet ? this.#end() : this.#probe());
    setTimeout(() => {
      if (this.#session.closed || this.#session.destroyed) this.#end();
      else this.#session.ping(() => setImmediate(judge));
    }, PAUSE_MS);
  }

  #end(): void {
    const deferred = this.#deferred ?? [];
    this.#deferred = undefined;
    clearTimeout(this.#limit);
    this.#session.close();
    for (const serve of deferred) serve();
  }
}
