/** A request of node:http, with the parts from which its web-standard `Request` is built. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { AbortController, URL } from '../node-globals.ts';
import { withNodeGlobals } from '../undici.ts';
import { CallerBody } from './caller-body.ts';
import { keep, whenLeft } from '../caller-signal.ts';
import { boundToCall } from '../current-call.ts';
import { nodeClasses } from '../node-classes.ts';

/** https://fetch.spec.whatwg.org/#forbidden-method */
const FORBIDDEN_METHODS = new Set(['CONNECT', 'TRACE', 'TRACK']);

export class CallerRequest {
  readonly method: string;
  readonly body: CallerBody | undefined;
  readonly #incoming: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #leave: () => void;
  #url: string | undefined;
  #hasLeft = false;
  #aborter: AbortController | undefined;

  constructor(incoming: IncomingMessage, response: ServerResponse) {
    const { method = 'GET', headers, socket } = incoming;
    const hasBody =
      method !== 'GET' &&
      method !== 'HEAD' &&
      (headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0);
    this.method = method;
    this.#incoming = incoming;
    this.#response = response;
    this.#leave = boundToCall(() => {
      this.#hasLeft = true;
      this.#aborter?.abort(new Error('the caller disconnected'));
    });
    // The signal may be built after the call.
    response.on('close', () => {
      if (socket.readableEnded || !response.writableFinished) this.#leave();
    });
    this.body = hasBody ? new CallerBody(incoming, response) : undefined;
  }

  /** False: {@link build} may throw, for the method or for credentials in the host. */
  get isOrdinary(): boolean {
    return !FORBIDDEN_METHODS.has(this.method) && this.#incoming.headers.host?.includes('@') !== true;
  }

  /** The path is appended to the host, never resolved against it: `//x/y` is a path, not another host. */
  get url(): string {
    if (this.#url !== undefined) return this.#url;
    const { url: target = '/', headers } = this.#incoming;
    const path = target.startsWith('/') ? target : '/';
    const scheme = headers['x-forwarded-proto'] === 'https' ? 'https' : 'http';
    try {
      this.#url = new URL(`${scheme}://${headers.host ?? 'localhost'}${path}`).href;
    } catch {
      this.#url = new URL(`http://localhost${path}`).href;
    }
    return this.#url;
  }

  eachHeader(visit: (name: string, value: string) => void): void {
    const { rawHeaders } = this.#incoming;
    for (let i = 0; i + 1 < rawHeaders.length; i += 2) visit(rawHeaders[i] ?? '', rawHeaders[i + 1] ?? '');
  }

  /**
   * Node's object, without the headers: its constructor would sort, copy and validate them a second time.
   * Call this at most once.
   */
  build(): Request {
    this.#aborter = new AbortController();
    const isOpen = !this.#response.closed;
    if (this.#hasLeft) this.#leave();
    else if (isOpen) whenLeft(this.#response, this.#leave);
    const init: RequestInit & { duplex?: 'half' } = { method: this.method, signal: this.#aborter.signal };
    if (this.body !== undefined) {
      init.body = this.body.stream();
      init.duplex = 'half';
    }
    const { Request } = nodeClasses();
    const request = withNodeGlobals(() => new Request(this.url, init));
    if (isOpen) this.#response.once('close', keep(request));
    return request;
  }
}
