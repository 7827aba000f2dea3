/**
 * Runs once in every stem cell of the pool, ahead of its start: otherwise the first request would take
 * longer, for parts of Node that are loaded and compiled at their first use (the server, its parser, the
 * loader of modules).
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { devNull } from 'node:os';
import { duplexPair } from 'node:stream';
import { inCallOf, pauseTracking } from './current-call.ts';
import { DrainingServer } from './server/draining-server.ts';
import { importModule } from './import-module.ts';
import { setTimeout, URL } from './node-globals.ts';
import type { StartModule } from './protocol.ts';
import { toRequest } from './server/to-request.ts';
import { sendResponse } from './web-handler.ts';

const REQUESTS =
  'GET /?a=b HTTP/1.1\r\nhost: warm\r\n\r\n' +
  'POST / HTTP/1.1\r\nhost: warm\r\ncontent-type: text/plain\r\ncontent-length: 2\r\n\r\nhi';

/** `listen` loads that module. */
const MODULE = 'data:text/javascript,import "node:cluster"; export default {}';

const LIMIT_MS = 500;

/** Always resolves soon; false: the warm-up failed, and the first request takes longer. */
export async function warmUp(): Promise<boolean> {
  // The first read starts libuv's threads.
  await Promise.allSettled([importModule(MODULE), readFile(devNull)]);
  const [near, far] = duplexPair();
  const answer = async (incoming: IncomingMessage, response: ServerResponse): Promise<void> => {
    const request = toRequest(incoming, response);
    const said = await request.text();
    await sendResponse({ path: new URL(request.url).pathname, said }, response);
  };
  const server = createServer((incoming, response) => {
    inCallOf(
      incoming,
      (end) =>
        void answer(incoming, response)
          .catch(() => response.destroy())
          .finally(end),
    );
  });
  const over = new Promise<boolean>((resolve) => {
    let text = '';
    near.on('data', (chunk: Buffer) => {
      text += chunk.toString('latin1');
      if (text.split('HTTP/1.1 200').length > 2 && text.endsWith('}')) resolve(true);
    });
    near.on('error', () => resolve(false));
    near.on('close', () => resolve(false));
    setTimeout(() => resolve(false), LIMIT_MS).unref();
  });
  server.emit('connection', far);
  near.write(REQUESTS);
  const isWarm = await over;
  near.destroy();
  far.destroy();
  server.close();
  pauseTracking();
  return isWarm;
}

/** Enough for V8 to allocate feedback and compile the path of a request with its baseline compiler. */
const REHEARSALS = 15;
const LAST_REQUEST = 'GET / HTTP/1.1\r\nhost: warm\r\nconnection: close\r\n\r\n';

/**
 * For a template: listens, serves and drains on a real socket, as each clone will. The function's own code is
 * never called.
 */
export async function rehearse(
  { listen, isLimited }: StartModule,
  listeners: readonly RequestListener[],
): Promise<void> {
  for (let round = 0; round < REHEARSALS; round++)
    for (const listener of listeners) {
      const server = new DrainingServer(listener, isLimited);
      await once(server.http.listen(listen), 'listening');
      const caller = connect(listen).resume();
      caller.write(REQUESTS + LAST_REQUEST);
      await once(caller, 'close');
      await server.drain();
    }
  pauseTracking();
}
