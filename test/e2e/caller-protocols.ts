/**
 * Calls a function over each protocol, and a program that responds to all of them with the identity of its
 * caller.
 */
import { once } from 'node:events';
import { request, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect, type Socket } from 'node:net';

/** An upgrade to `tunnel` connects its caller to BATON_URL, so that a test can call from inside a sandbox. */
export const PROGRAM = `
const net = require('node:net');
const seen = ({ headers }) => ({
  'x-seen': headers['x-baton-caller'] ?? headers['x_baton_caller'] ?? 'anonymous',
  'x-leaked': String(/baton_key_|x-baton-voucher/.test(JSON.stringify(headers))),
});
const http1 = require('node:http').createServer((request, response) =>
  request.resume().on('end', () => response.writeHead(200, seen(request)).end()));
http1.on('upgrade', (request, socket) => {
  const fields = Object.entries({ ...seen(request), connection: 'upgrade', upgrade: request.headers.upgrade });
  socket.write('HTTP/1.1 101 Switching Protocols\\r\\n' + fields.map((field) => field.join(': ') + '\\r\\n').join('') + '\\r\\n');
  if (request.headers.upgrade !== 'tunnel') return socket.end();
  const { hostname, port } = new URL(process.env.BATON_URL);
  require('node:stream').pipeline(socket, net.connect(port, hostname), socket, () => {});
});
const http2 = require('node:http2').createServer((request, response) =>
  request.resume().on('end', () => {
    response.addTrailers({ 'grpc-status': '0' });
    response.writeHead(200, { 'content-type': 'application/grpc', ...seen(request) }).end();
  }));
net.createServer((socket) => socket.on('error', () => {}).once('readable', () => {
  const first = socket.read();
  if (first === null) return socket.destroy();
  socket.unshift(first);
  (first.toString('latin1', 0, 3) === 'PRI' ? http2 : http1).emit('connection', socket);
})).listen(process.env.PORT, process.env.HOST);
`;

export const PROTOCOLS = ['HTTP/1.1', 'HTTP/2', 'WebSocket', 'gRPC'] as const;
export type Protocol = (typeof PROTOCOLS)[number];

export interface Message {
  readonly host: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent without a length. */
  readonly body?: Buffer;
}

export interface Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
}

export const dial = (url: string): Socket => connect(Number(new URL(url).port), '127.0.0.1');

/** A connection to the BATON_URL of a function that runs {@link PROGRAM}. */
export async function dialFrom(name: string, url: string): Promise<Socket> {
  const headers = { connection: 'upgrade', upgrade: 'tunnel' };
  const [, socket] = (await once(request(`${url}/function/${name}`, { headers }).end(), 'upgrade')) as [
    unknown,
    Socket,
  ];
  return socket;
}

/** Closes the connection afterwards. */
export async function call(socket: Socket, protocol: Protocol, message: Message): Promise<Response> {
  try {
    const isHttp2 = protocol === 'HTTP/2' || protocol === 'gRPC';
    return await (isHttp2 ? overHttp2(socket, protocol, message) : overHttp1(socket, protocol, message));
  } finally {
    socket.destroy();
  }
}

function overHttp1(
  socket: Socket,
  protocol: Protocol,
  { host, path, headers, body }: Message,
): Promise<Response> {
  const upgrade = protocol === 'WebSocket' && { connection: 'upgrade', upgrade: 'websocket' };
  return new Promise((resolve, reject) => {
    const onResponse = (response: IncomingMessage): void =>
      resolve({ status: response.statusCode ?? 0, headers: response.headers });
    const method = body === undefined ? 'GET' : 'POST';
    const sent = request({
      createConnection: () => socket,
      method,
      path,
      headers: { host, ...upgrade, ...headers },
    });
    sent.on('response', onResponse).on('upgrade', onResponse).on('error', reject);
    if (body !== undefined) sent.write(body);
    sent.end();
  });
}

function overHttp2(
  socket: Socket,
  protocol: Protocol,
  { host, path, headers, body }: Message,
): Promise<Response> {
  const grpc = protocol === 'gRPC' && { 'content-type': 'application/grpc', te: 'trailers' };
  return new Promise((resolve, reject) => {
    const session = connectHttp2(`http://${host}`, { createConnection: () => socket }).on('error', reject);
    const stream = session
      .request({ ':method': 'POST', ':path': path, ...grpc, ...headers })
      .on('error', reject);
    stream.on('response', (fields) => {
      resolve({ status: fields[':status'] ?? 0, headers: fields });
      session.destroy();
    });
    stream.end(body);
  });
}
