/**
 * Chooses the moment for the GOAWAY of a stopping server, for h2-connection.ts. A request that crosses the
 * GOAWAY is refused, and not every client repeats it. Node cannot send the warning GOAWAY of RFC 9113,
 * section 6.8. So new requests are postponed until the client, which waits for their responses, has sent none
 * for a round trip. They are served after the GOAWAY.
 */
import type { ServerHttp2Session } from 'node:http2';

/** The longest wait, which matters for a client that keeps sending, and for long responses. */
const LIMIT_MS = 500;
/** The pause before each ping, in which the client can react to its last response. */
const PAUSE_MS = 50;

export class H2Farewell {
  readonly #session: ServerHttp2Session;
  readonly #limit = setTimeout(() => this.#end(), LIMIT_MS);
  #deferred: (() => void)[] | undefined = [];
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
