/**
 * Callers that send their requests a byte at a time and never finish: each must be refused or disconnected
 * when its time for a head is over.
 */
import { connect, type Socket } from 'node:net';
import type { Play } from '../play.ts';

const CALLERS = 200;
const BYTE_EVERY_MS = 250;
const CONNECTED_TIMEOUT_MS = 5_000;
/** A data plane allows ten seconds for a head, and checks each second. */
const GONE_TIMEOUT_MS = 20_000;

export async function besiegeSlowly(play: Play, n: number): Promise<void> {
  const { stage } = play;
  const dataPlane = stage.dataPlaneInTurn(n);
  await play.fault('slowloris', dataPlane.id, async () => {
    const callers = Array.from({ length: CALLERS }, () => new SlowCaller(dataPlane.url));
    const beganMs = performance.now();
    const sending = setInterval(() => callers.forEach((caller) => caller.sendOne()), BYTE_EVERY_MS);
    try {
      await stage.until('every slow caller connected', CONNECTED_TIMEOUT_MS, () =>
        callers.every(({ wasConnected }) => wasConnected),
      );
      await stage.until('every slow caller disconnected', GONE_TIMEOUT_MS, () =>
        callers.every(({ isGone }) => isGone),
      );
    } finally {
      clearInterval(sending);
      for (const caller of callers) caller.leave();
    }
    const told = callers.filter(({ answer }) => answer.startsWith('HTTP/1.1 408 ')).length;
    const seconds = (performance.now() - beganMs) / 1_000;
    return `${CALLERS} callers disconnected after ${seconds.toFixed(1)} s, ${told} of them with a 408`;
  });
}

class SlowCaller {
  answer = '';
  wasConnected = false;
  isGone = false;
  readonly #socket: Socket;

  constructor(url: string) {
    const { hostname, port } = new URL(url);
    this.#socket = connect(Number(port), hostname);
    this.#socket.on('error', () => undefined);
    this.#socket.on('connect', () => (this.wasConnected = true));
    this.#socket.on('data', (bytes: Buffer) => (this.answer += bytes.toString('latin1')));
    this.#socket.on('close', () => (this.isGone = true));
    this.#socket.write('GET / HTTP/1.1\r\nx-slow: ');
  }

  sendOne(): void {
    if (this.#socket.writable) this.#socket.write('x');
  }

  leave(): void {
    this.#socket.destroy();
  }
}
