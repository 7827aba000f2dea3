/**
 * Healthy programs close connections when they like: after an answer, with an upload unread, or after a
 * second without a request.
 */
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import type { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { livePlane } from './live-plane.ts';

const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok';
const UPLOAD_BYTES = 1 << 20;

let sandbox: Server;
let plane: DataPlane;
/** Connections to the sandbox so far. */
let connections: Socket[] = [];

async function serve(onConnection: (socket: Socket) => void): Promise<void> {
  connections = [];
  sandbox = createServer((socket) => {
    connections.push(socket);
    socket.on('error', () => undefined);
    onConnection(socket);
  });
  await new Promise<void>((ready) => sandbox.listen(0, '127.0.0.1', ready));
  plane = await livePlane(`tcp:127.0.0.1:${(sandbox.address() as AddressInfo).port}`);
}

afterEach(async () => {
  await plane.stop();
  for (const socket of connections) socket.destroy();
  sandbox.close();
});

/** Status and body of one POST, which no data plane may send twice. */
function post(bodyBytes: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(plane.callerPort, '127.0.0.1');
    let text = '';
    socket.on('error', () => undefined);
    socket.on('data', (more: Buffer) => (text += more.toString('latin1')));
    socket.on('close', () => resolve(`${text.slice(9, 12)} ${text.split('\r\n\r\n').slice(1).join()}`));
    socket.write(`POST / HTTP/1.1\r\nhost: ant\r\nconnection: close\r\ncontent-length: ${bodyBytes}\r\n\r\n`);
    socket.write(Buffer.alloc(bodyBytes));
  });
}

it('loses no request to a program that closes after each answer, and does not say so', async () => {
  await serve((socket) =>
    socket.once('data', () => socket.write(OK, () => setImmediate(() => socket.end()))),
  );
  const caller = async (): Promise<string[]> => {
    const answers: string[] = [];
    for (let call = 0; call < 25; call++) answers.push(await post(1));
    return answers;
  };
  const answers = (await Promise.all(Array.from({ length: 8 }, caller))).flat();
  expect(answers).toEqual(Array.from({ length: 200 }, () => '200 ok'));
});

it('uses a connection again once the program has been seen to keep it open', async () => {
  await serve((socket) => socket.on('data', () => socket.write(OK)));
  for (let call = 0; call < 20; call++) expect(await post(1)).toBe('200 ok');
  expect(connections.length).toBe(1);
});

it('learns how long a program keeps idle connections, and closes them before it does', async () => {
  const closedBy: string[] = [];
  await serve((socket) => {
    socket.on('end', () => closedBy.push('data plane'));
    socket.on('data', () => {
      socket.write(OK);
      setTimeout(() => {
        if (socket.readableEnded) return;
        closedBy.push('program');
        socket.destroy();
      }, 400);
    });
  });
  for (let call = 1; call <= 3; call++) {
    expect(await post(1)).toBe('200 ok');
    await eventually('its connection is closed', 10_000, () => closedBy.length === call);
  }
  expect(closedBy).toEqual(['program', 'data plane', 'data plane']);
});

it.each([
  ['counted', 'HTTP/1.0 413 Too Large\r\ncontent-length: 2\r\n\r\nno', '413 no'],
  [
    'counted, on a connection that is to stay',
    'HTTP/1.1 413 Too Large\r\ncontent-length: 2\r\n\r\nno',
    '413 no',
  ],
  ['ended by the connection', 'HTTP/1.0 413 Too Large\r\n\r\nno', '413 2\r\nno\r\n0,'],
])('passes on an answer that comes before the upload was read: %s', async (_title, answer, told) => {
  await serve((socket) =>
    socket.once('data', () => {
      socket.pause();
      // With the rest unread, the kernel resets the connection.
      socket.write(answer, () => socket.destroy());
    }),
  );
  const answers: string[] = [];
  for (let call = 0; call < 12; call++) answers.push(await post(UPLOAD_BYTES));
  expect(answers).toEqual(Array.from({ length: 12 }, () => told));
});
