/** A server that a module exports never listens. It gets the events of the shim's server, as if it did. */
import { Server, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { DrainingServer } from './server/draining-server.ts';
import { defaultOf } from './web-handler.ts';

/** With a listener for one of these, node:http drops its default handling. */
const OVERRIDES = ['checkContinue', 'checkExpectation', 'clientError'];

/** The module's default export, or the server of a Fastify application. */
export function findServer(module: Readonly<Record<string, unknown>>): Server | undefined {
  const main = defaultOf(module);
  const candidates: unknown[] = [main, (main as { readonly server?: unknown } | null | undefined)?.server];
  return candidates.find((candidate) => candidate instanceof Server);
}

/** Call before `own` listens. */
export function forwardEvents(own: DrainingServer, exported: Server): void {
  const { http } = own;
  // Under a concurrency limit `own` handles clientError: Fastify's listener would free a slot whose handler
  // still runs.
  const isForwarded = (name: string): boolean =>
    exported.listenerCount(name) > 0 && http.listenerCount(name) === 0;
  for (const event of OVERRIDES.filter(isForwarded))
    http.on(event, (...given: unknown[]) => exported.emit(event, ...given));
  // node:http's own listener would parse the connection a second time.
  const builtIn = new Set(new Server().listeners('connection'));
  http.on('connection', (socket: Socket) => {
    for (const listener of exported.rawListeners('connection'))
      if (!builtIn.has(listener)) Reflect.apply(listener, exported, [socket]);
  });
  http.once('listening', () => exported.emit('listening'));
  exported.address = () => http.address();
  if (exported.listenerCount('upgrade') > 0) {
    http.removeAllListeners('upgrade');
    http.on('upgrade', (incoming: IncomingMessage, socket: Socket, head: Buffer) => {
      own.release(socket);
      exported.emit('upgrade', incoming, socket, head);
    });
  }
  // A server that never listened would pass ERR_SERVER_NOT_RUNNING to the callback.
  const close = exported.close.bind(exported);
  exported.close = (done) => {
    if (done !== undefined) exported.once('close', () => done());
    return close();
  };
}
