/**
 * Functions that do what their path says, `/wait/bytes/reads`: after how many milliseconds they answer, with
 * how many bytes, and whether they read the request's body first. With `never` they answer nobody. Like all
 * well-behaved functions they stop when their caller has left.
 */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo, Server, Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { DrainingServer } from '../../../src/runtime/server/draining-server.ts';
import type { SandboxAddress } from '../../../src/core/model/sandbox.ts';

/** Longer than any test waits. */
const NEVER_MS = 3_600_000;
const PIECE = Buffer.alloc(16_384, 'x');

export interface Sandbox {
  readonly address: SandboxAddress;
  /** Requests that it is working on. */
  readonly atWork: () => number;
  readonly close: () => void;
}

async function listen(server: Server): Promise<SandboxAddress> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function wishOf(path: string): { waitMs: number; bytes: number; reads: boolean } {
  const [, wait, bytes, reads] = path.split('/');
  return {
    waitMs: wait === 'never' ? NEVER_MS : Number(wait),
    bytes: Number(bytes),
    reads: reads === 'reads',
  };
}

/** Answers in its time, as fast as the answer is read. */
async function answer(
  path: string,
  request: Readable,
  response: Writable,
  left: AbortSignal,
  begin: () => void,
): Promise<void> {
  const { waitMs, bytes, reads } = wishOf(path);
  // Whoever neither reads nor answers cannot see that the caller has left.
  if (reads || waitMs === NEVER_MS) request.resume();
  if (reads) await once(request, 'end', { signal: left });
  if (waitMs > 0) await delay(waitMs, undefined, { signal: left });
  begin();
  for (let sent = 0; sent < bytes && !left.aborted; sent += PIECE.length)
    if (!response.write(PIECE.subarray(0, bytes - sent))) await once(response, 'drain', { signal: left });
  response.end();
}

/** Runs one request, and forgets its failure: the caller has left. */
class Work {
  readonly running: Set<object> = new Set();

  async run(end: (leave: () => void) => void, work: (left: AbortSignal) => Promise<void>): Promise<void> {
    const left = new AbortController();
    end(() => left.abort());
    this.running.add(left);
    await work(left.signal).catch(() => undefined);
    this.running.delete(left);
  }
}

/**
 * By HTTP/1.1, with the server that JavaScript functions have. Those who ask for another protocol hear the
 * echo of what they say.
 */
export async function serveHttp(isLimited: boolean): Promise<Sandbox> {
  const work = new Work();
  const onRequest = (incoming: IncomingMessage, response: ServerResponse): void => {
    const { socket } = incoming;
    const end = (leave: () => void): void => {
      response.once('close', leave);
      socket.once('end', leave);
      response.once('close', () => socket.off('end', leave));
    };
    void work
      .run(end, (left) => answer(incoming.url ?? '', incoming, response, left, () => response.flushHeaders()))
      .then(() => response.end());
  };
  const onUpgrade = (incoming: IncomingMessage, response: ServerResponse, head: Buffer): void => {
    const { socket } = incoming;
    if (wishOf(incoming.url ?? '').waitMs === NEVER_MS) return onRequest(incoming, response);
    response.detachSocket(socket);
    server.release(socket);
    void work.run(
      (leave) => socket.once('close', leave),
      async (left) => {
        socket.write('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n');
        socket.write(head);
        socket.pipe(socket);
        if (!left.aborted) await once(left, 'abort');
      },
    );
  };
  const server = new DrainingServer(onRequest, isLimited, onUpgrade);
  const sockets = new Set<Socket>();
  server.http.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.once('close', () => sockets.delete(socket));
  });
  const close = (): void => {
    for (const socket of sockets) socket.destroy();
    server.http.close();
  };
  return { address: await listen(server.http), atWork: () => work.running.size, close };
}

/** By HTTP/2, for gRPC. */
export async function serveGrpc(): Promise<Sandbox> {
  const work = new Work();
  const sessions = new Set<ServerHttp2Session>();
  const server = createServer();
  server.on('session', (session) => {
    sessions.add(session);
    session.on('error', () => undefined);
    session.once('close', () => sessions.delete(session));
  });
  server.on('stream', (stream: ServerHttp2Stream, { ':path': path = '' }) => {
    stream.on('error', () => undefined);
    stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    const begin = (): void =>
      stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
    void work.run(
      (leave) => stream.once('close', leave),
      (left) => answer(path, stream, stream, left, begin),
    );
  });
  const close = (): void => {
    for (const session of sessions) session.destroy();
    server.close();
  };
  return { address: await listen(server), atWork: () => work.running.size, close };
}
