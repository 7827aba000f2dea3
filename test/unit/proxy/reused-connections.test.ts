/** A server may close a kept-alive connection just as a request arrives, as gunicorn does when it replaces a worker process. */
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { liveParts } from './live-plane.ts';

const REACTIONS = {
  closes: (socket: Socket) => socket.end(),
  resets: (socket: Socket) => socket.resetAndDestroy(),
  'breaks off its response on': (socket: Socket) => socket.end('HTTP/1.1 2'),
  'is silent on': () => undefined,
};
const CLOSED = /^502 .*the sandbox closed a reused connection/;
const LOST = /^502 .*the connection to the sandbox was lost/;

it.each([
  ['DELETE', '0.6', 'closes', 'reused', 2, /^200/],
  ['PUT', '0.6', 'resets', 'reused', 2, /^200/],
  ['DELETE', '0.6', 'resets', 'replacement', 2, /^200/],
  ['PUT', '0.6', 'closes', 'replacement', 2, /^200/],
  ['DELETE', '0.7', 'resets', 'replacement', 1, LOST],
  ['DELETE', '0.6', 'resets', 'new', 1, LOST],
  ['POST', '0.6', 'closes', 'reused', 1, CLOSED],
  ['DELETE', '0.7', 'closes', 'reused', 1, /^502/],
  ['DELETE', '0.6', 'closes', 'new', 1, LOST],
  ['DELETE', '0.6', 'breaks off its response on', 'reused', 1, LOST],
  ['DELETE', '0.6', 'is silent on', 'reused', 1, /^504/],
] as const)(
  'a %s with the defaults of %s, whose server %s a %s connection, is sent %i times',
  async (method, defaults, reaction, connection, sends, expected) => {
    let received = 0;
    const server = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.on('data', (bytes) => {
        if (bytes.includes(method) && ++received === 1) REACTIONS[reaction](socket);
        else if (bytes.includes('/last')) socket.end('HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n');
        else
          socket.write(
            'HTTP/1.1 200 OK\r\nconnection: keep-alive\r\nkeep-alive: timeout=60\r\ncontent-length: 0\r\n\r\n',
          );
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const sandbox = `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
    const timeoutMs = reaction === 'is silent on' ? 500 : 10_000;
    const { plane } = await liveParts([{ name: 'ant', sandbox, concurrency: 0, defaults, timeoutMs }]);
    onTestFinished(async () => {
      await plane.stop();
      server.close();
    });
    const url = `http://127.0.0.1:${plane.callerPort}/function/ant`;
    if (connection !== 'new') await (await fetch(url)).text();
    if (connection === 'replacement') await fetch(`${url}/last`);
    const response = await fetch(url, { method });
    expect(`${response.status} ${await response.text()}`).toMatch(expected);
    expect(received).toBe(sends);
  },
);
