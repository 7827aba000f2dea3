/** A receiver of alerts on loopback, which records its requests. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface JsonMessage {
  readonly cluster: string;
  readonly status: string;
  readonly alerts: readonly Readonly<Record<'id' | 'status' | 'severity' | 'message' | 'hint', string>>[];
}

/** `firing host/a, resolved queue/` */
export const gistOf = ({ alerts }: JsonMessage): string =>
  alerts
    .map(({ status, id }) => `${status} ${id}`)
    .sort()
    .join(', ');

/** @returns its URL */
export async function listenOnLoopback(server: Server, port = 0): Promise<string> {
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export class Webhook {
  url = '';
  response: { status: number; headers?: Record<string, string>; body?: string } = { status: 204 };
  readonly requests: { method: string; path: string; headers: IncomingHttpHeaders; body: string }[] = [];
  readonly #server = createServer((request, response) => {
    const { method = '', url: path = '', headers } = request;
    let body = '';
    request.setEncoding('utf8').on('data', (text: string) => (body += text));
    request.on('end', () => {
      this.requests.push({ method, path, headers, body });
      response.writeHead(this.response.status, this.response.headers).end(this.response.body);
    });
  });

  async open(port = 0): Promise<this> {
    this.url = await listenOnLoopback(this.#server, port);
    return this;
  }

  get messages(): JsonMessage[] {
    return this.requests
      .filter(({ method }) => method === 'POST')
      .map(({ body }) => JSON.parse(body) as JsonMessage);
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}
