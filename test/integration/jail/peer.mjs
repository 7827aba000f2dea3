/**
 * `serve PLACES`: says its name and who asks, until stdin ends. `ask PLACES`: prints what answers there. A
 * place is `NAME=PROTOCOL:HOST:PORT`.
 */
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createConnection, createServer } from 'node:net';
import { buffer } from 'node:stream/consumers';

/** The protocol `echo` sends this much over TCP, and compares the reply. */
const ECHO_BYTES = 2 << 20;
const PATIENCE_MS = 2_000;
const [what, ...places] = process.argv.slice(2);

function parse(place) {
  const [, name, protocol, host, port] = /^(.*)=(\w+):(.*):(\d+)$/.exec(place);
  return { name, protocol, host, port: Number(port) };
}

function serve({ name, protocol, host, port }) {
  return new Promise((resolve) => {
    if (protocol === 'udp') {
      const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
      socket.on('message', (_, from) => socket.send(`${name} ${from.address}`, from.port, from.address));
      socket.bind(port, host, resolve);
    } else
      createServer((socket) => {
        // A client that gives up resets its connection.
        socket.on('error', () => undefined);
        if (protocol === 'echo') socket.pipe(socket);
        else socket.end(`${name} ${socket.remoteAddress}`);
      }).listen(port, host, resolve);
  });
}

function ask({ protocol, host, port }) {
  return new Promise((resolve) => {
    setTimeout(() => resolve('silence'), PATIENCE_MS).unref();
    const fail = ({ code }) => resolve(code);
    if (protocol === 'udp') {
      const socket = createSocket('udp4');
      socket.once('error', fail).once('message', (data) => resolve(String(data)));
      socket.connect(port, host, () => socket.send('who?'));
    } else if (protocol === 'echo') {
      const sent = randomBytes(ECHO_BYTES);
      const socket = createConnection({ host, port }).end(sent);
      buffer(socket).then((echo) => resolve(echo.equals(sent) ? 'same' : 'different'), fail);
    } else
      createConnection({ host, port })
        .once('error', fail)
        .once('data', (data) => resolve(String(data)));
  });
}

if (what === 'serve') {
  await Promise.all(places.map(parse).map(serve));
  process.stdin.on('end', () => process.exit()).resume();
  console.log('ready');
} else {
  const answers = await Promise.all(places.map(parse).map(async (place) => [place.name, await ask(place)]));
  console.log(JSON.stringify(Object.fromEntries(answers)));
  process.exit();
}
