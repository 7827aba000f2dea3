/** Callers of HTTP/1.1 that leave anywhere within what they had to say, or while they are answered. */
import { connect } from 'node:net';
import type { Prng } from '../../../src/lib/prng.ts';
import { patience, pick, wish, type Patience } from './draw.ts';

/** Between the last that a caller reads and its end. */
const PAUSE_MS = 5;
const BODY = 'x'.repeat(40_000);
/**
 * A download waits for its response, so some callers leave in the middle of one however slow the machine is.
 */
const UNTIL_RESPONSE: Patience = { ms: 60_000, bytes: 1 };

const get = (host: string, path: string): string => `GET ${path} HTTP/1.1\r\nhost: ${host}\r\n\r\n`;

export const HTTP1_TALKS = ['get', 'download', 'upload', 'chunks', 'pipelined', 'upgrade'] as const;
type Talk = (typeof HTTP1_TALKS)[number];

/** What a caller says if it stays. */
const TALKS: Readonly<Record<Talk, (host: string, path: string, random: Prng) => string>> = {
  get: (host, path) => get(host, path),
  download: (host) => get(host, '/0/2000000/reads'),
  upload: (host, path, random) =>
    `POST ${path} HTTP/1.1\r\nhost: ${host}\r\n${random.below(4) === 0 ? 'expect: 100-continue\r\n' : ''}` +
    `content-length: ${BODY.length}\r\n\r\n${BODY}`,
  chunks: (host, path) =>
    `PUT ${path} HTTP/1.1\r\nhost: ${host}\r\ntransfer-encoding: chunked\r\n\r\n` +
    `${`1000\r\n${BODY.slice(0, 4_096)}\r\n`.repeat(8)}0\r\nlast: words\r\n\r\n`,
  pipelined: (host, path, random) =>
    get(host, path) + get(host, wish(random)) + TALKS.upload(host, wish(random), random) + get(host, path),
  upgrade: (host, path, random) =>
    `GET ${path} HTTP/1.1\r\nhost: ${host}\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n` +
    BODY.slice(0, random.below(3) * 2_000),
};

/** @returns how many bytes it was answered, once it is gone */
export function leaveHttp1(port: number, host: string, talk: Talk, random: Prng): Promise<number> {
  const text = TALKS[talk](host, wish(random), random);
  const waits = talk === 'download';
  const said = waits || random.below(4) > 0 ? text : text.slice(0, random.below(text.length));
  const firstBytes = random.below(said.length + 1);
  const { ms, bytes } = waits ? UNTIL_RESPONSE : patience(random);
  const end = pick(random, ['end', 'destroy', 'resetAndDestroy'] as const);
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    let heard = 0;
    const leave = (): void => {
      socket[end]();
      socket.resume();
    };
    const limit = setTimeout(leave, ms);
    socket.on('error', () => undefined);
    socket.on('data', (piece: Buffer) => {
      heard += piece.length;
      if (heard < bytes) return;
      socket.pause();
      setTimeout(leave, PAUSE_MS);
    });
    socket.on('close', () => {
      clearTimeout(limit);
      resolve(heard);
    });
    socket.write(said.slice(0, firstBytes), 'latin1');
    setImmediate(() => {
      if (socket.writable) socket.write(said.slice(firstBytes), 'latin1');
    });
  });
}
