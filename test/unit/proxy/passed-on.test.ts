/**
 * What comes before and behind an answer, byte for byte: interim answers and trailers, straight from the
 * sandbox and through the owner.
 */
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { livePlane } from './live-plane.ts';

const HINTS = 'HTTP/1.1 103 Early Hints\r\nlink: </a.css>\r\ncontent-length: 3\r\n\r\n';
const PROCESSING = 'HTTP/1.1 102 Processing\r\n\r\n';
const TRAILING =
  'HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\ntrailer: x\r\n\r\n1\r\na\r\n0\r\nx: b\r\nset-cookie: c\r\n\r\n';

let sandbox: Server;
let owner: DataPlane;
let other: DataPlane;
let answer = '';
let asked = '';
const sockets = new Set<Socket>();

beforeAll(async () => {
  sandbox = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.on('data', (bytes: Buffer) => {
      asked = bytes.toString('latin1');
      socket.write(answer, 'latin1');
    });
  });
  await new Promise<void>((ready) => sandbox.listen(0, '127.0.0.1', ready));
  const address = `tcp:127.0.0.1:${(sandbox.address() as AddressInfo).port}`;
  owner = await livePlane(address);
  other = await livePlane(address, `127.0.0.1:${owner.peerPort}`);
});

afterAll(async () => {
  await Promise.all([other.stop(), owner.stop()]);
  for (const socket of sockets) socket.destroy();
  sandbox.close();
});

/** What the caller reads, without the headers that every answer has. */
function call(plane: DataPlane, headers: string, version = '1.1'): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(plane.callerPort, '127.0.0.1');
    let text = '';
    socket.on('data', (more: Buffer) => (text += more.toString('latin1')));
    socket.on('close', () => resolve(text.replace(/^(?:x-call-id|date|connection): .*\r\n/gm, '')));
    socket.write(`GET / HTTP/${version}\r\nhost: ant\r\n${headers}\r\n`);
  });
}

describe.each([
  ['straight', () => owner],
  ['through the owner', () => other],
])('%s', (_way, plane) => {
  it('interim answers come in order, and before the answer', async () => {
    answer = `${PROCESSING}${HINTS}HTTP/1.1 100 Continue\r\n\r\n${HINTS}HTTP/1.1 204 No Content\r\n\r\n`;
    const hints = 'HTTP/1.1 103 Early Hints\r\nlink: </a.css>\r\n\r\n';
    expect(await call(plane(), 'connection: close\r\n')).toBe(
      `${PROCESSING}${hints}${hints}HTTP/1.1 204 No Content\r\n\r\n`,
    );
  });

  it('HTTP/1.0 has no interim answers', async () => {
    answer = `${HINTS}HTTP/1.1 204 No Content\r\n\r\n`;
    expect(await call(plane(), '', '1.0')).toBe('HTTP/1.1 204 No Content\r\n\r\n');
  });

  it('trailers come for a caller that reads them, without those that belong into the head', async () => {
    answer = TRAILING;
    const text = await call(plane(), 'te: gzip, trailers\r\nconnection: te, close\r\n');
    expect(text).toMatch(/trailer: x\r\n.*\r\n\r\n1\r\na\r\n0\r\nx: b\r\n\r\n$/s);
    expect(asked).toMatch(/\r\nte: trailers\r\nconnection: te\r\n/);
  });

  it('trailers are left out for any other', async () => {
    answer = TRAILING;
    expect(await call(plane(), 'te: gzip\r\nconnection: te, close\r\n')).toMatch(
      /\r\n\r\n1\r\na\r\n0\r\n\r\n$/,
    );
    expect(asked).not.toMatch(/^(?:te|connection):/m);
  });
});
