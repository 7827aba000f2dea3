/**
 * The shortest path that a cold start can take: request → data plane → leader → worker → data plane → sandbox
 * → answer. Each role is a process on the same NATS; there are no decisions, no state and no checks. `node
 * roles.js ROLE ID NATS_URL` prints the port of a data plane.
 */
import { createServer, connect as dial, type AddressInfo, type Socket } from 'node:net';
import { connect, type NatsConnection } from 'nats';

const HEAD_END = '\r\n\r\n';
const respond = (body: string): string => `HTTP/1.1 200 OK\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

/** Calls `send` at the end of this turn with all texts of the turn. */
function gather(send: (texts: readonly string[]) => void): (text: string) => void {
  let texts: string[] = [];
  return (text) => {
    if (texts.push(text) > 1) return;
    setImmediate(() => {
      const gathered = texts;
      texts = [];
      send(gathered);
    });
  };
}

function receive(nats: NatsConnection, subject: string, onText: (text: string) => void): void {
  nats.subscribe(subject, {
    callback: (error, message) => {
      if (error === null) for (const text of message.string().split('\n')) onText(text);
    },
  });
}

async function listen(onRequest: (socket: Socket, path: string) => void): Promise<number> {
  const server = createServer({ noDelay: true }, (socket) => {
    let head = '';
    socket.setEncoding('latin1');
    socket.on('data', (piece: string) => {
      head += piece;
      if (!head.endsWith(HEAD_END)) return;
      const path = head.slice(head.indexOf(' ') + 1, head.indexOf(' HTTP'));
      head = '';
      onRequest(socket, path);
    });
    socket.on('error', () => socket.destroy());
  });
  await new Promise<void>((resolve) =>
    server.listen({ host: '127.0.0.1', port: 0, backlog: 4_096 }, resolve),
  );
  return (server.address() as AddressInfo).port;
}

async function dataPlane(nats: NatsConnection, id: string): Promise<number> {
  const waiting = new Map<string, Socket>();
  const answer = new Uint8Array(1_024);
  const demand = gather((names) => nats.publish('bare.demand', names.join('\n')));
  receive(nats, `bare.ready.${id}`, (text) => {
    const [name = '', port = ''] = text.split(' ');
    const caller = waiting.get(name);
    waiting.delete(name);
    const onAnswer = (bytes: number, { buffer }: Uint8Array): boolean => {
      caller?.write(new Uint8Array(buffer.slice(0, bytes)));
      sandbox.destroy();
      return false;
    };
    const sandbox = dial({
      host: '127.0.0.1',
      port: Number(port),
      noDelay: true,
      onread: { buffer: answer, callback: onAnswer },
    });
    sandbox.write(`GET /${name} HTTP/1.1\r\nhost: sandbox\r\n\r\n`);
    sandbox.on('error', () => caller?.destroy());
  });
  return listen((socket, path) => {
    const name = path.slice(path.lastIndexOf('/') + 1);
    if (name === 'healthz') socket.write(respond('ok'));
    else {
      waiting.set(name, socket);
      demand(`${id} ${name}`);
    }
  });
}

function leader(nats: NatsConnection): void {
  const create = gather((starts) => nats.publish('bare.create', starts.join('\n')));
  receive(nats, 'bare.demand', create);
}

async function worker(nats: NatsConnection): Promise<void> {
  const port = await listen((socket, path) => socket.write(respond(path)));
  const ready = new Map<string, (text: string) => void>();
  receive(nats, 'bare.create', (start) => {
    const [dataPlaneId = '', name = ''] = start.split(' ');
    let send = ready.get(dataPlaneId);
    if (send === undefined) {
      send = gather((names) => nats.publish(`bare.ready.${dataPlaneId}`, names.join('\n')));
      ready.set(dataPlaneId, send);
    }
    send(`${name} ${port}`);
  });
}

const [role, id = '', servers = ''] = process.argv.slice(2);
const nats = await connect({ servers });
if (role === 'leader') leader(nats);
if (role === 'worker') await worker(nats);
const port = role === 'data-plane' ? await dataPlane(nats, id) : 0;
await nats.flush();
process.stdout.write(`${port}\n`);
