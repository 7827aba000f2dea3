/**
 * A proxy in front of the S3 server, which makes it fail. Like many compatible stores, it always rejects the
 * checksum headers.
 */
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import { pipeline } from 'node:stream';
import { listenOnLoopback } from './webhook.ts';

/** `hangs`: at the second part of an upload. */
export type StoreFault = 'hangs' | 'is full' | 'damages' | 'joins slowly';

/** Longer than baton waits for any other response. */
const JOIN_MS = 20_000;

export class FaultyStore {
  url = '';
  fault: StoreFault | undefined;
  hungRequests = 0;
  #target = '';
  readonly #server = createServer((incoming, response) => this.#serve(incoming, response));

  async open(target: string): Promise<void> {
    this.#target = target;
    this.url = await listenOnLoopback(this.#server);
  }

  #serve(incoming: IncomingMessage, response: ServerResponse): void {
    const { method, url = '', headers } = incoming;
    const refuse = (status: number, code: string): void =>
      void incoming
        .resume()
        .on('end', () =>
          response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${code}</Message></Error>`),
        );
    if (Object.keys(headers).some((name) => /checksum|trailer/.test(name)))
      return refuse(501, 'NotImplemented');
    if (this.fault === 'is full' && method === 'PUT') return refuse(507, 'StorageFull');
    if (this.fault === 'hangs' && url.includes('partNumber=2')) {
      this.hungRequests++;
      return;
    }
    const forwarded = request(this.#target + url, { method, headers }, (reply) => {
      if (this.fault === 'damages' && url.includes('GetObject'))
        reply.once('data', (piece: Buffer) => piece.writeUInt8(piece.readUInt8(20) ^ 1, 20));
      const relay = (): void =>
        void pipeline(reply, response.writeHead(reply.statusCode ?? 502, reply.headers), () => undefined);
      if (this.fault === 'joins slowly' && method === 'POST' && url.includes('uploadId'))
        setTimeout(relay, JOIN_MS);
      else relay();
    });
    pipeline(
      incoming,
      forwarded.on('error', () => response.destroy()),
      () => undefined,
    );
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}
