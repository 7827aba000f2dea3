/** Requests as data planes send them to a simulated sandbox, on one connection. */
import { describe, expect, it } from 'vitest';
import { RequestReader } from '../../../src/sandbox/simulated/request-reader.ts';

const HEAD = 'host: sandbox\r\n';
const REQUESTS = [
  `GET /a HTTP/1.1\r\n${HEAD}\r\n`,
  `POST /b?busyMs=5 HTTP/1.1\r\n${HEAD}Content-Length: 19\r\n\r\nGET /no HTTP/1.1\r\n\r`,
  `PUT /c HTTP/1.1\r\n${HEAD}Transfer-Encoding: chunked\r\n\r\n5\r\n0\r\n\r\n\r\n0\r\n\r\n`,
  `HEAD /d HTTP/1.1\r\n${HEAD}\r\n`,
].join('');

/** What is read when the bytes come in pieces of this size. */
function readIn(bytesPerPiece: number): string[] {
  const seen: string[] = [];
  const reader = new RequestReader(({ method, target }) => seen.push(`${method} ${target}`));
  const bytes = Buffer.from(REQUESTS);
  for (let at = 0; at < bytes.length; at += bytesPerPiece)
    reader.push(bytes.subarray(at, at + bytesPerPiece));
  return seen;
}

describe('the requests of one connection', () => {
  it('are told apart from their bodies, whole or in pieces of any size', () => {
    for (let size = 1; size <= REQUESTS.length; size++)
      expect(readIn(size)).toEqual(['GET /a', 'POST /b?busyMs=5', 'PUT /c', 'HEAD /d']);
  });

  it('must be HTTP', () => {
    const reader = new RequestReader(() => undefined);
    expect(() => reader.push(Buffer.from('hello\r\n\r\n'))).toThrow('malformed request line');
  });
});
