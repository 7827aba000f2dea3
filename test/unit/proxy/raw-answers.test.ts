/** Sandboxes may be broken or hostile: what a caller gets of their answers, byte for byte. */
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { livePlane } from './live-plane.ts';

const OK = 'HTTP/1.1 200 OK\r\n';
const CHUNKED = `${OK}transfer-encoding: chunked\r\n\r\n`;
const bad = (why: string): string => `502 bad-response: the sandbox sent an invalid HTTP response: ${why}`;
const LOST = '502 sandbox-crashed: the connection to the sandbox was lost before it responded';
/** The answer had begun when the fault came, so nothing but the end of the connection can tell of it. */
const CUT = 'cut off';

const CASES: readonly (readonly [title: string, answer: string, caller: string])[] = [
  ['a counted body', `${OK}content-length: 3\r\n\r\nabc`, '200 abc'],
  ['chunks', `${CHUNKED}3\r\nabc\r\n0\r\n\r\n`, '200 abc'],
  ['chunks with extensions and trailers', `${CHUNKED}3;a=b\r\nabc\r\n0\r\nx: y\r\n\r\n`, '200 abc'],
  ['a body until the end', `${OK}connection: close\r\n\r\nabc`, '200 abc'],
  ['no reason', 'HTTP/1.1 200\r\ncontent-length: 0\r\n\r\n', '200'],
  ['HTTP/1.0', 'HTTP/1.0 200 OK\r\n\r\nabc', '200 abc'],
  ['an empty line without a carriage return after the headers', `${OK}content-length: 3\r\n\nabc`, '200 abc'],
  [
    'news before the answer',
    `HTTP/1.1 103 Early Hints\r\nlink: a\r\n\r\n${OK}content-length: 1\r\n\r\na`,
    '103 200 a',
  ],
  [
    'an interim answer that is for the data plane',
    `HTTP/1.1 100 Continue\r\n\r\n${OK}content-length: 1\r\n\r\na`,
    '200 a',
  ],
  ['a status without a body', 'HTTP/1.1 204 No Content\r\n\r\n', '204'],
  ['more than was declared', `${OK}content-length: 3\r\n\r\nabcHTTP/1.1 200 OK\r\n\r\n`, '200 abc'],
  ['less than was declared', `${OK}content-length: 4\r\n\r\nabc`, CUT],
  ['an end within the chunks', `${CHUNKED}3\r\nabc\r\n`, CUT],
  ['a chunk size that is none', `${CHUNKED}x\r\nabc\r\n`, CUT],
  ['a chunk that is too long', `${CHUNKED}3\r\nabcd\r\n0\r\n\r\n`, CUT],
  ['an empty line before the status', `\r\n${OK}content-length: 0\r\n\r\n`, bad('malformed header name')],
  ['another protocol', 'SSH-2.0-OpenSSH_9.2\r\n\r\n', bad('malformed status line')],
  ['HTTP/2', 'HTTP/2 200\r\n\r\n', bad('malformed status line')],
  ['a status of two digits', 'HTTP/1.1 20 OK\r\n\r\n', bad('malformed status line')],
  [
    'switched protocols',
    'HTTP/1.1 101 Switching Protocols\r\n\r\n',
    bad('switched protocols without an upgrade request'),
  ],
  [
    'lines that end in line feeds',
    'HTTP/1.1 200 OK\ncontent-length: 0\n\n',
    bad('a line feed without a carriage return'),
  ],
  ['a folded header', `${OK}x: a\r\n b\r\n\r\n`, bad('a header line is folded')],
  ['a space before a colon', `${OK}content-length : 0\r\n\r\n`, bad('a space in a header name')],
  ['a NUL in a header', `${OK}x: a\0b\r\n\r\n`, bad('a control character in a header')],
  ['two lengths', `${OK}content-length: 1\r\ncontent-length: 1\r\n\r\na`, bad('repeated content-length')],
  ['a list of lengths', `${OK}content-length: 3, 3\r\n\r\nabc`, bad('malformed content-length: 3, 3')],
  ['a negative length', `${OK}content-length: -1\r\n\r\na`, bad('malformed content-length: -1')],
  [
    'a length and the chunked coding',
    `${OK}content-length: 1\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n`,
    bad('both content-length and transfer-encoding'),
  ],
  ['another coding', `${OK}transfer-encoding: gzip\r\n\r\nabc`, bad('unsupported transfer-encoding')],
  [
    'the chunked coding in HTTP/1.0',
    'HTTP/1.0 200 OK\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n',
    bad('unsupported transfer-encoding'),
  ],
  ['too many headers', `${OK}${'x: y\r\n'.repeat(257)}\r\n`, bad('more than 256 headers')],
  [
    'headers that are too large',
    `${OK}x: ${'y'.repeat(32_768)}\r\n\r\n`,
    bad('the headers are larger than 32768 bytes'),
  ],
  ['nothing', '', LOST],
  ['an end within the head', OK, LOST],
];

let sandbox: Server;
let plane: DataPlane;
let answer = '';
const sockets = new Set<Socket>();

beforeAll(async () => {
  sandbox = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.once('data', () => socket.end(answer, 'latin1'));
  });
  await new Promise<void>((ready) => sandbox.listen(0, '127.0.0.1', ready));
  plane = await livePlane(`tcp:127.0.0.1:${(sandbox.address() as AddressInfo).port}`);
});

afterAll(async () => {
  await plane.stop();
  for (const socket of sockets) socket.destroy();
  sandbox.close();
});

/** POST, because a lost GET is sent again. HTTP/1.0 would hide whether an answer is complete. */
function call(): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(plane.callerPort, '127.0.0.1');
    let text = '';
    socket.on('data', (more: Buffer) => (text += more.toString('latin1')));
    socket.on('close', () => resolve(text));
    socket.write('POST / HTTP/1.1\r\nhost: ant\r\nconnection: close\r\n\r\n');
  });
}

/**
 * Status with the body, or with the platform's reason and its message; before it that of an interim answer.
 */
function told(text: string): string {
  const [interim] = /^HTTP\/1\.1 1.*?\r\n\r\n/s.exec(text) ?? [];
  if (interim !== undefined) return `${interim.slice(9, 12)} ${told(text.slice(interim.length))}`;
  const [head = '', ...rest] = text.split('\r\n\r\n');
  const body = rest.join('\r\n\r\n');
  if (head === '') return CUT;
  const status = head.slice(9, 12);
  const reason = /x-baton-error: (.*)/.exec(head)?.[1];
  const { message } = reason === undefined ? {} : (JSON.parse(body) as { message: string });
  if (reason !== undefined) return `${status} ${reason}: ${message}`;
  const isChunked = head.includes('transfer-encoding: chunked');
  const length = Number(/content-length: (.*)/.exec(head)?.[1] ?? 0);
  if (isChunked ? !text.endsWith('0\r\n\r\n') : body.length !== length) return CUT;
  return `${status} ${isChunked ? body.replace(/[0-9]+\r\n|\r\n/g, '') : body}`.trim();
}

it.each(CASES)('%s', async (_title, bytes, caller) => {
  answer = bytes;
  expect(told(await call())).toBe(caller);
});
