/**
 * A proxy in front of Pebble that records requests, and adds what Pebble 2.4 lacks: rate limits and renewal
 * information.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, request as send, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Pebble } from './pebble.ts';

export class Gate {
  readonly requests: { readonly path: string; readonly atMs: number; readonly payload: string }[] = [];
  /** New orders get 429 until then. */
  limitedUntilMs = 0;
  /** The renewal window of every certificate. */
  window: { readonly start: Date; readonly end: Date } | undefined;
  /** The header of every response from Pebble. */
  retryAfter: string | undefined;
  /** Called before a request is passed on. */
  onRequest: (path: string) => void = () => undefined;
  readonly #pebble: Pebble;
  readonly #server: Server;

  private constructor(pebble: Pebble) {
    this.#pebble = pebble;
    this.#server = createServer(pebble.tls, (request, response) => {
      this.#serve(request, response).catch(() => response.destroy());
    });
  }

  static async open(pebble: Pebble): Promise<Gate> {
    const gate = new Gate(pebble);
    await once(gate.#server.listen(0, '127.0.0.1'), 'listening');
    return gate;
  }

  get directory(): string {
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}/dir`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url: path = '', method, headers } = request;
    const body = await text(request);
    const payload = Buffer.from(/"payload":"([^"]*)"/.exec(body)?.[1] ?? '', 'base64url').toString();
    this.requests.push({ path, atMs: Date.now(), payload });
    this.onRequest(path);
    const respond = (status: number, json: object, more: object = {}): void =>
      void response
        .writeHead(status, { 'content-type': 'application/json', ...more })
        .end(JSON.stringify(json));
    const waitMs = this.limitedUntilMs - Date.now();
    if (path === '/order-plz' && waitMs > 0) {
      const problem = { type: 'urn:ietf:params:acme:error:rateLimited', detail: 'too many new orders' };
      return respond(429, problem, { 'retry-after': Math.ceil(waitMs / 1_000) });
    }
    if (path.startsWith('/renewal-info/')) return respond(200, { suggestedWindow: this.window });
    const options = { method, headers, ca: readFileSync(this.#pebble.caFile), agent: false };
    const [reply] = (await once(
      send(new URL(path, this.#pebble.directory), options).end(body),
      'response',
    )) as [IncomingMessage];
    const content = await text(reply);
    if (path === '/dir' && this.window !== undefined)
      return respond(200, {
        ...(JSON.parse(content) as object),
        renewalInfo: new URL('/renewal-info', this.directory),
      });
    if (this.retryAfter !== undefined) reply.headers['retry-after'] = this.retryAfter;
    response.writeHead(reply.statusCode ?? 502, reply.headers).end(content);
  }
}
