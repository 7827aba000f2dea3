/**
 * A minimal HTTP/1.1 client of data planes: GET and POST over keep-alive connections, one request at a time
 * on each, and no retries. It takes a fraction of the CPU of a full client, because the load must not disturb
 * what is measured on the same machine.
 */
import { connect, type Socket } from 'node:net';
import { systemClock } from '../../src/os/clock.ts';
import type { Send } from './load.ts';

export interface Answer {
  /** 0: there was no response, and `error` says why. */
  readonly status: number;
  /** The reason of a platform error; empty for a function's response. */
  readonly reason: string;
  /** Under which the platform logged the request; empty where there is no answer. */
  readonly callId: string;
  readonly serverTiming?: string | undefined;
  readonly body: string;
  /** When the first byte of the response arrived; monotonic. */
  readonly firstByteMs: number;
  readonly error: string;
}

type OnAnswer = (answer: Answer) => void;

/** The `error` of a request whose connection the server closed before the end of the response. */
export const CLOSED = 'the connection was closed';
const OVER = 'the run is over';

/** Shorter than the server's idle timeout. */
const IDLE_MS = 30_000;
const CHECK_EVERY_MS = 500;
const HEAD_END = '\r\n\r\n';

/** Empty for status 200. */
export function failureOf({ status, reason, error }: Pick<Answer, 'status' | 'reason' | 'error'>): string {
  return status === 200 ? '' : error || `${status} ${reason}`.trim();
}

interface Pool {
  readonly address: { readonly host: string; readonly port: number };
  /** The rest of the request line, and the headers. */
  readonly head: string;
  readonly idle: Connection[];
}

/** In each method, `turn` chooses the server: consecutive numbers use them in turn. */
export class Caller {
  readonly #pools: readonly Pool[];
  readonly #timeoutMs: number;
  readonly #all = new Set<Connection>();
  readonly #timer: NodeJS.Timeout;
  #isClosed = false;

  /**
   * @param timeoutMs the default limit for a whole response
   * @param headers further lines of each request, each with its CRLF
   * @param checkEveryMs a request times out at most this much too late
   */
  constructor(
    urls: readonly string[],
    timeoutMs: number,
    headers = '',
    checkEveryMs: number = CHECK_EVERY_MS,
  ) {
    this.#pools = urls.map((url) => {
      const { host, hostname, port } = new URL(url);
      return {
        address: { host: hostname, port: Number(port) },
        head: ` HTTP/1.1\r\nhost: ${host}\r\n${headers}`,
        idle: [],
      };
    });
    this.#timeoutMs = timeoutMs;
    this.#timer = setInterval(() => this.#expire(), checkEveryMs);
  }

  get(turn: number, path: string, onAnswer: OnAnswer, timeoutMs: number = this.#timeoutMs): void {
    const pool = this.#pool(turn);
    this.#send(pool, `GET ${path}${pool.head}\r\n`, onAnswer, timeoutMs);
  }

  /** @param body ASCII */
  post(turn: number, path: string, body: string, onAnswer: OnAnswer): void {
    const pool = this.#pool(turn);
    const request = `POST ${path}${pool.head}content-length: ${body.length}\r\n\r\n${body}`;
    this.#send(pool, request, onAnswer, this.#timeoutMs);
  }

  /** GET requests for a `Load`; those with status 200 count as served. */
  sender(pathOf: (turn: number) => string): Send {
    return (turn, onEnd) => this.get(turn, pathOf(turn), (answer) => onEnd(failureOf(answer)));
  }

  /**
   * Opens this many connections to each server before a measurement, because a busy data plane accepts new
   * ones slowly.
   */
  async connect(connections = 256): Promise<void> {
    const ask = (_: unknown, turn: number): Promise<Answer> =>
      new Promise((resolve) => this.get(turn, '/healthz', resolve));
    await Promise.all(Array.from({ length: connections * this.#pools.length }, ask));
  }

  #pool(turn: number): Pool {
    const pool = this.#pools[turn % this.#pools.length];
    if (pool === undefined) throw new RangeError('no data plane to call');
    return pool;
  }

  #send(pool: Pool, request: string, onAnswer: OnAnswer, timeoutMs: number): void {
    if (this.#isClosed) return void setImmediate(onAnswer, unanswered(OVER));
    const connection = pool.idle.pop() ?? this.#open(pool);
    connection.send(request, timeoutMs, (answer) => {
      if (connection.isOpen) pool.idle.push(connection);
      onAnswer(answer);
    });
  }

  #open({ address, idle }: Pool): Connection {
    const connection = new Connection(address, () => {
      this.#all.delete(connection);
      const at = idle.indexOf(connection);
      if (at >= 0) idle.splice(at, 1);
    });
    this.#all.add(connection);
    return connection;
  }

  #expire(): void {
    const nowMs = systemClock.now();
    for (const connection of this.#all)
      if (nowMs > connection.deadlineMs) connection.end('response timed out');
  }

  /** Open and later requests fail. */
  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    for (const connection of this.#all) connection.end(OVER);
  }
}

function unanswered(error: string): Answer {
  return { status: 0, reason: '', callId: '', body: '', firstByteMs: 0, error };
}

class Connection {
  /** For the open request's response, or for the next request. */
  deadlineMs = 0;
  isOpen = true;
  readonly #socket: Socket;
  readonly #onClosed: () => void;
  #onAnswer: OnAnswer | undefined;
  #text = '';
  #firstByteMs = 0;

  constructor(address: { host: string; port: number }, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.#socket = connect({ ...address, noDelay: true });
    this.#socket.setEncoding('latin1');
    this.#socket.on('data', (piece: string) => this.#onData(piece));
    this.#socket.on('error', (error: NodeJS.ErrnoException) => this.end(error.code ?? error.message));
    this.#socket.on('end', () => this.end(CLOSED));
  }

  send(request: string, timeoutMs: number, onAnswer: OnAnswer): void {
    this.#onAnswer = onAnswer;
    this.#text = '';
    this.#firstByteMs = 0;
    this.deadlineMs = systemClock.now() + timeoutMs;
    this.#socket.write(request);
  }

  #onData(piece: string): void {
    if (this.#firstByteMs === 0) this.#firstByteMs = systemClock.now();
    this.#text += piece;
    const headEnd = this.#text.indexOf(HEAD_END);
    if (headEnd < 0) return;
    const head = this.#text.slice(0, headEnd).toLowerCase();
    const body = wholeBody(head, this.#text.slice(headEnd + HEAD_END.length));
    if (body === undefined) return;
    if (head.includes('\r\nconnection: close')) this.#close();
    this.#settle({
      status: Number(head.slice(9, 12)),
      reason: headerOf(head, 'x-baton-error') ?? '',
      callId: headerOf(head, 'x-call-id') ?? '',
      serverTiming: headerOf(head, 'server-timing'),
      body,
      firstByteMs: this.#firstByteMs,
      error: '',
    });
  }

  #settle(answer: Answer): void {
    const onAnswer = this.#onAnswer;
    this.#onAnswer = undefined;
    this.deadlineMs = systemClock.now() + IDLE_MS;
    onAnswer?.(answer);
  }

  end(error: string): void {
    if (!this.isOpen) return;
    this.#close();
    this.#settle(unanswered(error));
  }

  #close(): void {
    this.isOpen = false;
    this.#socket.destroy();
    this.#onClosed();
  }
}

/** @param head in lower case */
function headerOf(head: string, name: string): string | undefined {
  const at = head.indexOf(`\r\n${name}:`);
  if (at < 0) return undefined;
  const from = at + name.length + 3;
  const end = head.indexOf('\r\n', from);
  return head.slice(from, end < 0 ? undefined : end).trim();
}

/** Undefined: it is incomplete. */
function wholeBody(head: string, text: string): string | undefined {
  const length = headerOf(head, 'content-length');
  if (length !== undefined) return text.length >= Number(length) ? text : undefined;
  return text.endsWith('0\r\n\r\n') ? unchunked(text) : undefined;
}

/** Undefined: the last chunk is missing. */
function unchunked(text: string): string | undefined {
  let body = '';
  for (let at = 0; at < text.length;) {
    const end = text.indexOf('\r\n', at);
    const size = Number.parseInt(text.slice(at, end), 16);
    if (!(size > 0)) return size === 0 ? body : undefined;
    body += text.slice(end + 2, end + 2 + size);
    at = end + 2 + size + 2;
  }
  return undefined;
}
