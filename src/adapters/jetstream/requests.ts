/**
 * Requests to JetStream's JSON API (https://docs.nats.io/reference/reference-protocols/nats_api_reference),
 * for the operations that every call needs. The client's own `request` creates an Error with a stack trace
 * for each reply, and makes a system call for each request. Here the requests of one turn of the event loop
 * share a write.
 */
import { createInbox, type Msg, type MsgHdrs, type NatsConnection } from 'nats';

export const REQUEST_TIMEOUT_MS = 3_000;
export const NO_LEADER = 'its stream has no leader';
const SWEEP_MS = 100;

interface Request {
  readonly subject: string;
  readonly body: Uint8Array | string;
  readonly headers: MsgHdrs | undefined;
  readonly resolve: (reply: never) => void;
  readonly reject: (error: unknown) => void;
}

interface Reply {
  readonly error?: { readonly err_code: number; readonly description: string };
}

export class Requests {
  readonly #connection: NatsConnection;
  readonly #inbox: string;
  #unsent: Request[] = [];
  /** By reply subject, oldest first. */
  readonly #sent = new Map<string, Pick<Request, 'resolve' | 'reject'> & { readonly sentMs: number }>();
  #count = 0;
  #sweep: NodeJS.Timeout | undefined;

  constructor(connection: NatsConnection, inboxPrefix: string) {
    this.#connection = connection;
    this.#inbox = createInbox(inboxPrefix);
    connection.subscribe(`${this.#inbox}.*`, {
      callback: (error, message) => {
        if (error === null) this.#receive(message);
        else this.#rejectUntil(Number.POSITIVE_INFINITY, error.message);
      },
    });
    void connection.closed().then(() => this.#rejectUntil(Number.POSITIVE_INFINITY, 'the connection closed'));
  }

  /** @throws Error; one that JetStream returned has its `err_code` as `code` */
  send<T>(subject: string, body: Uint8Array | string, headers?: MsgHdrs): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.#unsent.push({ subject, body, headers, resolve, reject }) === 1)
        setImmediate(() => this.#flush());
    });
  }

  #flush(): void {
    const requests = this.#unsent;
    const sentMs = performance.now();
    this.#unsent = [];
    for (const { subject, body, headers, resolve, reject } of requests) {
      const reply = `${this.#inbox}.${(this.#count++).toString(36)}`;
      try {
        this.#connection.publish(subject, body, headers === undefined ? { reply } : { reply, headers });
        this.#sent.set(reply, { resolve, reject, sentMs });
      } catch (error) {
        reject(error);
      }
    }
    this.#sweep ??= setInterval(
      () => this.#rejectUntil(performance.now() - REQUEST_TIMEOUT_MS, 'timeout'),
      SWEEP_MS,
    );
  }

  #receive(message: Msg): void {
    const request = this.#sent.get(message.subject);
    if (request === undefined) return;
    this.#sent.delete(message.subject);
    try {
      // The server's status for a subject without subscribers.
      if (message.data.length === 0 && message.headers?.code === 503) throw new Error(NO_LEADER);
      const reply = message.json<Reply>();
      if (reply.error === undefined) return request.resolve(reply as never);
      throw Object.assign(new Error(reply.error.description), { code: reply.error.err_code });
    } catch (error) {
      request.reject(error);
    }
  }

  #rejectUntil(untilMs: number, reason: string): void {
    for (const [reply, { sentMs, reject }] of this.#sent) {
      if (sentMs > untilMs) return;
      this.#sent.delete(reply);
      reject(new Error(reason));
    }
    clearInterval(this.#sweep);
    this.#sweep = undefined;
  }
}
