/** An HTTP server that responds as a scenario describes, with and without TLS. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { constants, deflateRawSync, gzipSync } from 'node:zlib';
import { reset } from '../../../src/proxy/common/reset.ts';
import { valueOf, type Pause, type Scenario } from './scenarios.ts';

const TEXT = Buffer.from(Array.from({ length: 90_000 }, (_, i) => `row ${(i * i) % 99_991}\n`).join(''));
const SHORT_PAUSE_MS = 2;
/** The declared length of a response that breaks off exceeds its pieces by this. */
const MISSING_BYTES = 2_000;

/** The decoded bytes that the application sends. */
export function bodyOf({ pieces }: Scenario): Buffer {
  return TEXT.subarray(
    0,
    pieces.reduce((sum, { bytes }) => sum + bytes, 0),
  );
}

/** One expected request. */
export interface Play {
  readonly scenario: Scenario;
  /**
   * Resolves when the client has the head and this many decoded bytes. Undefined: something on the way
   * buffers.
   */
  readonly untilReceived: ((bytes: number) => Promise<void>) | undefined;
  wasRequested: boolean;
}

export class Application {
  /** By the last segment of the path. */
  readonly plays: Map<string, Play> = new Map();
  readonly #servers: Server[] = [];

  /** @returns the port */
  async listen(tls?: ServerOptions): Promise<number> {
    const server = tls === undefined ? createServer() : createTlsServer(tls);
    server.keepAliveTimeout = 600_000;
    server.on('request', (request: IncomingMessage, response: ServerResponse) =>
      this.#serve(request, response),
    );
    this.#servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  }

  close(): void {
    for (const server of this.#servers) server.close().closeAllConnections();
  }

  #serve({ url = '', headers }: IncomingMessage, response: ServerResponse): void {
    const play = this.plays.get(url.slice(url.lastIndexOf('/') + 1));
    if (play === undefined) return void response.writeHead(410).end();
    play.wasRequested = true;
    response.sendDate = false;
    const { headers: own, repeated } = play.scenario;
    const condition = headers['if-none-match'];
    if (condition === undefined || condition !== valueOf(own, 'etag')) return void respond(play, response);
    response.writeHead(304, own.filter(([name]) => name === 'etag' || repeated.includes(name)).flat()).end();
  }
}

async function respond({ scenario, untilReceived }: Play, response: ServerResponse): Promise<void> {
  // A client that has all declared bytes reuses the connection, while the previous response may still wait
  // for its end.
  if (response.socket === null) await once(response, 'socket');
  const { pieces, trailer, ending } = scenario;
  const { parts, end } = encoded(scenario);
  writeHead(scenario, Buffer.concat([...parts, end]).length, response);
  if (response.req.method === 'HEAD') return void response.end();

  let sentBytes = 0;
  const wait = async (pause: Pause): Promise<void> => {
    if (pause === 'received' && untilReceived !== undefined) await untilReceived(sentBytes);
    else if (pause !== 'none') await delay(SHORT_PAUSE_MS);
  };
  if (scenario.afterHead !== 'none') response.flushHeaders();
  await wait(scenario.afterHead);
  for (const [i, { bytes, pause }] of pieces.entries()) {
    response.write(parts[i]);
    sentBytes += bytes;
    await wait(pause);
  }

  if (ending === 'complete') {
    if (trailer !== undefined) response.addTrailers([[...trailer]]);
    return void response.end(end);
  }
  response.flushHeaders();
  const { socket } = response;
  socket?.write('', () => (ending === 'reset' ? reset(socket) : socket.destroy()));
}

function writeHead(scenario: Scenario, length: number, response: ServerResponse): void {
  const { status, framing, trailer, ending } = scenario;
  for (const [name, value] of scenario.headers) response.appendHeader(name, value);
  if (scenario.isEncoded) response.setHeader('content-encoding', 'gzip');
  if (status === 206) response.setHeader('content-range', `bytes 0-${length}/9999999`);
  if (trailer !== undefined && response.req.httpVersion !== '1.0') response.setHeader('trailer', trailer[0]);
  if (framing === 'length' && status !== 204)
    response.setHeader('content-length', length + (ending === 'complete' ? 0 : MISSING_BYTES));
  if (framing === 'connection') response.setHeader('connection', 'close').removeHeader('transfer-encoding');
  response.writeHead(status);
}

/** The bytes on the wire for each piece, and those that follow the last one. */
function encoded(scenario: Scenario): { parts: Buffer[]; end: Buffer } {
  const body = bodyOf(scenario);
  let offset = 0;
  const plain = scenario.pieces.map(({ bytes }) => body.subarray(offset, (offset += bytes)));
  if (!scenario.isEncoded) return { parts: plain, end: Buffer.alloc(0) };
  // The header and the checksum of gzip, around blocks that can each be decoded on arrival (RFC 1952).
  const whole = gzipSync(body, { level: 0 });
  const blocks = plain.map((piece) => deflateRawSync(piece, { finishFlush: constants.Z_SYNC_FLUSH }));
  const last = Buffer.concat([deflateRawSync(''), whole.subarray(-8)]);
  const parts = [...blocks, last].map((part, i) =>
    i === 0 ? Buffer.concat([whole.subarray(0, 10), part]) : part,
  );
  return { parts: parts.slice(0, -1), end: parts.at(-1) ?? last };
}
