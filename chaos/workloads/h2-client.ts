/**
 * Requests over HTTP/2, as a browser sends them: many on one connection. Only a request that the server has
 * refused unread is sent again.
 */
import { connect, constants, type ClientHttp2Session, type SecureClientSessionOptions } from 'node:http2';
import { CLOSED, type Answer } from '../../cluster/testbed/caller.ts';

export type Outcome = Pick<Answer, 'status' | 'reason' | 'body' | 'error'>;

export interface H2Request {
  readonly method: string;
  readonly path: string;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
  readonly onData?: (() => void) | undefined;
}

interface Connection {
  readonly url: string;
  readonly session: ClientHttp2Session;
  streams: number;
}

/** Below a data plane's limit, so that no request waits in the client. */
const MAX_STREAMS = 100;
/** Shorter than a data plane's idle timeout. */
const IDLE_MS = 5_000;
const REFUSED = 'the stream was refused';
const OVER = 'the run is over';

export class H2Client {
  readonly #options: SecureClientSessionOptions;
  readonly #connections = new Set<Connection>();
  #isClosed = false;

  constructor(options: SecureClientSessionOptions = {}) {
    this.#options = options;
  }

  /** It never rejects. */
  async send(url: string, request: H2Request): Promise<Outcome> {
    const outcome = await this.#sendOnce(url, request);
    // It has crossed a GOAWAY (RFC 9113, section 8.7).
    return outcome.error === REFUSED ? this.#sendOnce(url, request) : outcome;
  }

  #sendOnce(url: string, { method, path, body, signal, onData }: H2Request): Promise<Outcome> {
    if (this.#isClosed) return new Promise((resolve) => setImmediate(resolve, failed(OVER)));
    const connection = this.#connectionTo(url);
    const options = { endStream: body === undefined, signal };
    const stream = connection.session.request({ ':method': method, ':path': path }, options);
    if (connection.streams++ === 0) connection.session.ref();
    if (body !== undefined) stream.end(body);
    const outcome = { ...failed('') };
    stream.on('response', (headers) => {
      outcome.status = headers[':status'] ?? 0;
      outcome.reason = String(headers['x-baton-error'] ?? '');
    });
    stream.setEncoding('utf8').on('data', (piece: string) => {
      outcome.body += piece;
      onData?.();
    });
    stream.on('error', (error: Error) => {
      const { code, message } = (error.cause ?? error) as NodeJS.ErrnoException;
      outcome.error = code ?? message;
    });
    return new Promise((resolve) => {
      stream.once('close', () => {
        // An idle connection to a host without power may never close.
        if (--connection.streams === 0) connection.session.unref();
        const { rstCode } = stream;
        if (this.#isClosed) resolve(failed(OVER));
        else if (signal.aborted) resolve(failed('response timed out'));
        else if (rstCode === constants.NGHTTP2_REFUSED_STREAM) resolve(failed(REFUSED));
        else if (rstCode === constants.NGHTTP2_NO_ERROR && outcome.status > 0) resolve(outcome);
        else resolve(failed(outcome.error || CLOSED));
        // The host may be gone, so later requests get a new connection.
        if (signal.aborted) setImmediate(() => connection.session.close());
      });
    });
  }

  #connectionTo(url: string): Connection {
    for (const connection of this.#connections) {
      const { session, streams } = connection;
      if (connection.url === url && streams < MAX_STREAMS && !session.closed && !session.destroyed)
        return connection;
    }
    const session = connect(url, this.#options);
    const connection = { url, session, streams: 0 };
    this.#connections.add(connection);
    session.setTimeout(IDLE_MS, () => session.close());
    session.on('error', () => undefined).once('close', () => this.#connections.delete(connection));
    return connection;
  }

  /** Open and later requests fail. */
  close(): void {
    this.#isClosed = true;
    for (const { session } of this.#connections) session.destroy();
  }
}

function failed(error: string): Outcome {
  return { status: 0, reason: '', body: '', error };
}
