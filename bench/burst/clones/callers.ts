/** Callers on plain sockets, which take little CPU from the starts. */
import { connect, type NetConnectOpts } from 'node:net';
import { systemClock } from '../../../src/os/clock.ts';
import { sleep } from '../../../src/lib/waiting.ts';

const CONNECTIONS = 16;

export interface Held {
  /** To the first byte. */
  readonly ms: number;
  /** Undefined: the request failed. */
  readonly sandbox: string | undefined;
  readonly release: () => void;
}

/** Resolves at the first byte. The request occupies its sandbox until it is released. */
export function hold(port: number, name: string): Promise<Held> {
  const beganMs = performance.now();
  const socket = connect(port, '127.0.0.1');
  socket.write(`GET /function/${name}/hold HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n`);
  return new Promise((resolve) => {
    const answer = (bytes: unknown): void => {
      const sandbox = /^HTTP\/1.1 200.*x-sandbox: (\S+)/s.exec(String(bytes))?.[1];
      resolve({ ms: performance.now() - beganMs, sandbox, release: () => void socket.destroy() });
    };
    socket.once('data', answer).once('close', answer).on('error', answer);
  });
}

/** Requests a second, straight to one sandbox: a data plane's share would hide a part of the difference. */
export async function throughput(address: string, forMs: number): Promise<number> {
  const [kind = '', host = '', port] = address.split(':');
  const target: NetConnectOpts = kind === 'unix' ? { path: host } : { host, port: Number(port) };
  let responses = 0;
  const sockets = Array.from({ length: CONNECTIONS }, () => {
    const socket = connect(target).setEncoding('latin1');
    const ask = (): boolean => socket.write('GET / HTTP/1.1\r\nhost: sandbox\r\n\r\n');
    socket.on('error', () => undefined);
    socket.on('data', (text: string) => text.endsWith('"world"}') && ++responses > 0 && ask());
    ask();
    return socket;
  });
  const beganMs = performance.now();
  await sleep(systemClock, forMs);
  for (const socket of sockets) socket.destroy();
  return (responses * 1_000) / (performance.now() - beganMs);
}
