/**
 * Callers that request an endless response and read a byte now and then: no process may buffer the rest, and
 * their connections must be closed.
 */
import { writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { request } from 'undici';
import type { Play } from '../play.ts';
import { callersOf } from '../proc.ts';
import { sandboxesOf } from '../views.ts';
import { Memory } from './memory.ts';

const READERS = 20;
const BYTE_EVERY_MS = 250;
const ASK_EVERY_MS = 500;
const ARRIVED_TIMEOUT_MS = 10_000;
const ANSWER_TIMEOUT_MS = 10_000;

/** A function with an endless response; to a request for its name it returns that. */
const FLOOD = `const chunk = new Uint8Array(65536).fill(120);
const endless = () => new ReadableStream({ pull: (controller) => controller.enqueue(chunk) });
export default {
  fetch: (request) => new Response(new URL(request.url).pathname.endsWith('/name') ? 'flood' : endless()),
};
`;

/** @param cutMs how long the data plane may take to close them after the last byte that it could send */
export async function besiegeWithoutReading(play: Play, n: number, cutMs: number): Promise<void> {
  const { stage } = play;
  const dataPlane = stage.dataPlaneInTurn(n);
  const name = `flood-${n + 1}`;
  const file = join(stage.directory, 'flood.mjs');
  writeFileSync(file, FLOOD);
  // One sandbox with a slot for each of them: a later request is answered only after all of them are gone.
  await stage.baton(
    'deploy',
    file,
    '--name',
    name,
    '--min',
    '1',
    '--max',
    '1',
    '--concurrency',
    `${READERS}`,
  );
  const url = `${dataPlane.url}/function/${name}`;
  await play.fault('slow-readers', dataPlane.id, async () => {
    // With a concurrency limit, another data plane may own the function and forward the requests.
    const between = stage.ids('data-plane').map((id) => stage.pid(id) ?? 0);
    const memory = new Memory([...between, ...sandboxesOf(play.observer, name)]);
    const readers = Array.from({ length: READERS }, () => new SlowReader(url));
    const connected = (): number => {
      const callers = callersOf(Number(new URL(url).port));
      return readers.filter(({ port }) => callers.has(port)).length;
    };
    const beganMs = performance.now();
    const reading = setInterval(() => readers.forEach((reader) => reader.readOne()), BYTE_EVERY_MS);
    try {
      await stage.until('every slow reader gets a response', ARRIVED_TIMEOUT_MS, () =>
        readers.every(({ isAnswered }) => isAnswered),
      );
      if (connected() < READERS) throw new Error(`only ${connected()} of them are connected`);
      await stage.until('every slow reader disconnected', cutMs, async () => {
        // The check takes long, and would delay everything else in this process.
        await stage.pause(ASK_EVERY_MS);
        return connected() === 0;
      });
    } finally {
      clearInterval(reading);
      for (const reader of readers) reader.leave();
      memory.stop();
    }
    const seconds = (performance.now() - beganMs) / 1_000;
    memory.demandFlat();
    const { statusCode, body } = await request(`${url}/name`, { headersTimeout: ANSWER_TIMEOUT_MS });
    if (statusCode !== 200 || (await body.text()) !== 'flood')
      throw new Error(`returned ${statusCode} afterwards`);
    return `${READERS} readers disconnected after ${seconds.toFixed(1)} s; no process grew by more than ${memory.grownMiB} MiB`;
  });
  await stage.baton('delete', name);
}

class SlowReader {
  isAnswered = false;
  readonly #socket: Socket;

  constructor(url: string) {
    const { hostname, port, pathname } = new URL(url);
    this.#socket = connect(Number(port), hostname);
    this.#socket.on('error', () => undefined);
    this.#socket.write(`GET ${pathname} HTTP/1.1\r\nhost: ${hostname}\r\n\r\n`);
  }

  get port(): number {
    return this.#socket.localPort ?? 0;
  }

  /** The socket itself takes no more than its buffer holds. */
  readOne(): void {
    if (this.#socket.read(1) !== null) this.isAnswered = true;
  }

  leave(): void {
    this.#socket.destroy();
  }
}
