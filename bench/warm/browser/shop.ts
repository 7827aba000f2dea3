/**
 * The server behind every proxy of the browser benchmark. It imports only Node's modules, so its compiled
 * file can be deployed alone.
 */
import { randomBytes } from 'node:crypto';
import { createServer } from 'node:http';

const product = (number: number): string =>
  `<li class="product"><a href="/p/${randomBytes(6).toString('hex')}">Product ${number}</a> in stock</li>`;
const page = Array.from({ length: 400 }, (_, number) => product(number)).join('\n');

const SMALL = { type: 'application/json', body: Buffer.from('{"ok":true}') };
const FILES = new Map([
  ['/page', { type: 'text/html', body: Buffer.from(page) }],
  ['/picture', { type: 'image/jpeg', body: randomBytes(2 ** 20) }],
]);

createServer({ keepAliveTimeout: 60_000 }, ({ url = '' }, response) => {
  const { type, body } = FILES.get(url) ?? SMALL;
  response.writeHead(200, { 'content-type': type, 'content-length': body.length }).end(body);
}).listen(process.env['PORT']);
