/** Framing, smuggling and limits: what a sandbox sees of the bytes of a caller, and what the caller gets. */
import { createServer, type Server } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { livePlane } from './live-plane.ts';
import { BODIES } from './raw-bodies.ts';
import { HEADS } from './raw-heads.ts';

/**
 * Follows each case on its connection. It is served if the connection is still in order, and after the
 * others, because it is not safe.
 */
const NEXT = 'POST /next HTTP/1.1\r\nhost: ant\r\nconnection: close\r\n\r\n';

let sandbox: Server;
let plane: DataPlane;
let seen: string[] = [];

beforeAll(async () => {
  sandbox = createServer({ maxHeaderSize: 65_536 }, (request, response) => {
    let body = '';
    request.on('data', (bytes: Buffer) => (body += bytes.toString('latin1')));
    request.on('end', () => {
      const x = request.headers['x'];
      const trailers = Object.entries(request.trailers).map(([name, value]) => `${name}: ${value}`);
      const told = [request.method, request.url, ...(x === undefined ? [] : [`x=${x as string}`]), body];
      if (trailers.length > 0) told.push(`{${trailers.join(', ')}}`);
      seen.push(told.join(' ').trim());
      response.end('yes');
    });
  });
  await new Promise<void>((ready) => sandbox.listen(0, '127.0.0.1', ready));
  plane = await livePlane(`tcp:127.0.0.1:${(sandbox.address() as AddressInfo).port}`);
});

afterAll(async () => {
  await plane.stop();
  sandbox.closeAllConnections();
  sandbox.close();
});

function call(bytes: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(plane.callerPort, '127.0.0.1');
    let text = '';
    socket.on('data', (more: Buffer) => (text += more.toString('latin1')));
    socket.on('error', () => (text += 'reset'));
    socket.on('close', () => resolve(text));
    socket.write(Buffer.from(bytes + NEXT, 'latin1'));
  });
}

/** Each status, with the message of an error by the platform. */
const answers = (text: string): string[] =>
  text
    .split(/(?=HTTP\/1\.1 \d)/)
    .map((answer) =>
      [answer.slice(9, 12), /"message":"(.*?)","callId/.exec(answer)?.[1] ?? ''].join(' ').trim(),
    );

describe.each(Object.entries({ ...HEADS, ...BODIES }))('%s', (_name, table) => {
  it.each(table)('%s', async (_title, bytes, atSandbox, atCaller) => {
    seen = [];
    const got = answers(await call(bytes));
    const isNextServed = seen.at(-1) === 'POST /next';
    if (isNextServed) got.pop();
    const saw = isNextServed ? [...seen.slice(0, -1), 'next'] : seen;
    expect([saw.join(', '), got.join(', ')]).toEqual([atSandbox, atCaller]);
  });
});
