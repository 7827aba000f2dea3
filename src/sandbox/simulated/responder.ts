/**
 * What a simulated sandbox answers: who it is. A request with `?busyMs=250` keeps it busy for that time, in
 * which it uses no CPU; the answer then says since when the sandbox listens, and how long it was really busy.
 */
import type { Socket } from 'node:net';
import type { StartRequest } from '../../ports/sandbox-driver.ts';
import type { RequestHead } from '../../proxy/server/h1-request-head.ts';
import { systemClock } from '../../os/clock.ts';
import { RequestReader } from './request-reader.ts';

const BUSY = /[?&]busyMs=(\d{1,7})(?:&|$)/;

export class Responder {
  readonly #request: StartRequest;
  readonly #sockets = new Set<Socket>();
  /** Monotonic, and comparable with the times of other processes of this machine. */
  readonly #listensSinceMs = systemClock.now();
  #running = 0;

  constructor(request: StartRequest) {
    this.#request = request;
  }

  get isBusy(): boolean {
    return this.#running > 0;
  }

  /** Answers the requests of a new connection. */
  serve(socket: Socket): void {
    this.#sockets.add(socket);
    const requests = new RequestReader((request) => this.#answer(socket, request));
    socket.on('data', (bytes: Buffer) => {
      try {
        requests.push(bytes);
      } catch {
        socket.destroy();
      }
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#sockets.delete(socket));
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #answer(socket: Socket, { method, target }: RequestHead): void {
    const isHead = method === 'HEAD';
    const wantedMs = BUSY.exec(target)?.[1];
    if (wantedMs === undefined) return void socket.write(this.#response({}, isHead));
    const beganMs = systemClock.now();
    this.#running++;
    setTimeout(() => {
      const busyMs = systemClock.now() - beganMs;
      const response = this.#response({ listensSinceMs: this.#listensSinceMs, busyMs }, isHead);
      socket.write(response, () => this.#running--);
    }, Number(wantedMs));
  }

  #response(more: object, isHead: boolean): string {
    const { sandbox, name, generation } = this.#request;
    const text = `${JSON.stringify({ sandbox, function: name, generation, ...more })}\n`;
    const head = `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: ${text.length}\r\n\r\n`;
    return isHead ? head : head + text;
  }
}
