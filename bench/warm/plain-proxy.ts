/**
 * `node plain-proxy.js PORT UPSTREAM`: the least that a proxy of `node:http` and undici does: it passes
 * everything on and checks nothing.
 */
import { createServer } from 'node:http';
import { Pool } from 'undici';

const [port = '', upstream = ''] = process.argv.slice(2);
const pool = new Pool(`http://${upstream}`, { connections: 512, pipelining: 1 });

createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
  const { method = 'GET', url = '/', headers } = request;
  const body = method === 'GET' || method === 'HEAD' ? undefined : request;
  const { connection: _, ...passed } = headers;
  pool
    .stream(
      { method, path: url, headers: passed, body: body ?? null },
      ({ statusCode, headers: answered }) => {
        const { connection: __, 'keep-alive': ___, ...own } = answered;
        return response.writeHead(statusCode, own);
      },
    )
    .catch(() => response.destroy());
}).listen(Number(port), '127.0.0.1');
